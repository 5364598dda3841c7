package cost

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math/rand/v2"
	"time"

	"strandline/broker/storage/recordbatch"
)

const (
	yearPartitions = 3
	// ordersPerCustomer lie evenly over the year, so no object has two of them.
	ordersPerCustomer = 8
	// ordersPerBatch make about 16 kB of JSON, which is the Java producer's batch.size.
	ordersPerBatch = 50
	// centsMax is above every order's total.
	centsMax = 100_000
)

// orderSchema decodes to the very text of order.appendJSON.
const orderSchema = `{"type": "record", "name": "Order", "fields": [
  {"name": "id", "type": "string"},
  {"name": "time", "type": "long"},
  {"name": "status", "type": "string"},
  {"name": "customer", "type": {"type": "record", "name": "Customer", "fields": [
    {"name": "id", "type": "string"},
    {"name": "country", "type": "string"},
    {"name": "plan", "type": "string"}]}},
  {"name": "page", "type": "string"},
  {"name": "agent", "type": "string"},
  {"name": "items", "type": "long"},
  {"name": "cents", "type": "long"}]}`

var yearStart = time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)

// order is one record. Its key is the customer's id, and no two orders have the same time.
type order struct {
	partition             int32
	id                    uint64
	millis                int64
	customer              uint32
	status, country, plan string
	agent                 string
	product, items, cents int64
}

// yearOfOrders is a number of orders with times from the start to the end of a year. They are the same in every run.
type yearOfOrders int

// all yields the orders by time. It makes them anew, so that a large year takes no memory.
func (y yearOfOrders) all() iter.Seq[order] {
	return func(yield func(order) bool) {
		r := rand.New(rand.NewPCG(1, 2))
		oneOf := func(words ...string) string { return words[r.IntN(len(words))] }
		step := 365 * 24 * time.Hour.Milliseconds() / int64(y)
		for i := range int(y) {
			customer := i % y.customers()
			o := order{
				partition: int32(customer % yearPartitions),
				id:        r.Uint64(),
				millis:    yearStart.UnixMilli() + int64(i)*step,
				customer:  customerID(customer),
				status:    oneOf("placed", "paid", "shipped", "returned"),
				country:   oneOf("DE", "FR", "US", "GB", "IN", "BR"),
				plan:      oneOf("free", "plus", "business"),
				agent: oneOf("Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
					"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) Mobile/15E148"),
				product: r.Int64N(1e4),
				items:   1 + r.Int64N(9),
				cents:   r.Int64N(centsMax),
			}
			if !yield(o) {
				return
			}
		}
	}
}

func (y yearOfOrders) customers() int { return int(y) / ordersPerCustomer }

// someCustomer has no partition's last record, which an erasure would refuse.
func (y yearOfOrders) someCustomer() uint32 { return customerID(y.customers() / 2) }

// customerID scatters the numbers. The factor is odd, so no two get the same id.
func customerID(number int) uint32 { return uint32(number) * 2654435761 }

func customerKey(id uint32) string { return fmt.Sprintf("customer-%08x", id) }

func (o order) key() string    { return customerKey(o.customer) }
func (o order) idText() string { return fmt.Sprintf("order-%016x", o.id) }
func (o order) page() string   { return fmt.Sprint("https://shop.example.com/products/", o.product) }

func (o order) appendJSON(dst []byte) []byte {
	return fmt.Appendf(dst, `{"id":"%s","time":%d,"status":"%s","customer":{"id":"%s","country":"%s","plan":"%s"},`+
		`"page":"%s","agent":"%s","items":%d,"cents":%d}`,
		o.idText(), o.millis, o.status, o.key(), o.country, o.plan, o.page(), o.agent, o.items, o.cents)
}

// appendKeyAndTime is what the format "%k %T" of kcat prints.
func (o order) appendKeyAndTime(dst []byte) []byte {
	return fmt.Appendf(dst, "%s %d", o.key(), o.millis)
}

// orderSchemaID is the id of a registry's first schema.
const orderSchemaID = 1

// appendAvro uses Confluent's framing. Avro's long is Go's varint.
func (o order) appendAvro(dst []byte) []byte {
	texts := func(all ...string) {
		for _, text := range all {
			dst = binary.AppendVarint(dst, int64(len(text)))
			dst = append(dst, text...)
		}
	}
	dst = binary.BigEndian.AppendUint32(append(dst, 0), orderSchemaID)
	texts(o.idText())
	dst = binary.AppendVarint(dst, o.millis)
	texts(o.status, o.key(), o.country, o.plan, o.page(), o.agent)
	dst = binary.AppendVarint(dst, o.items)
	return binary.AppendVarint(dst, o.cents)
}

// orderBatches are the batches of each partition, in lz4.
type orderBatches [yearPartitions][]recordbatch.Batch

func (y yearOfOrders) batches(appendValue func(order, []byte) []byte) (all orderBatches) {
	options := recordbatch.Options{Codec: recordbatch.LZ4}
	var builders [yearPartitions]*recordbatch.Builder
	for p := range builders {
		builders[p] = recordbatch.NewBuilder(options)
	}
	var value []byte
	for o := range y.all() {
		value = appendValue(o, value[:0])
		builder := builders[o.partition]
		if builder.Count() == ordersPerBatch {
			all[o.partition] = append(all[o.partition], builder.Build())
			builder.Reset(options)
		}
		builder.Add(o.millis, []byte(o.key()), value)
	}
	for p, builder := range builders {
		all[p] = append(all[p], builder.Build())
	}
	return all
}

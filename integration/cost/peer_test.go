package cost

import (
	"context"
	crand "crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const (
	peerRounds = 3
	// The steady stream is 50 MB/s. It lasts long enough to seal a segment of 1 GiB.
	steadyRecordBytes, steadyPerSecond, steadySeconds, steadyWarmSeconds = 10_000, 5000, 26, 2
	// The bulk load is 1.2 GB in batches of 1 MB.
	bulkBatches = 1200
)

// peer is one of the two brokers, with the figures of its rounds by unit.
type peer struct {
	name, addr string
	pid        int
	figures    map[string][]float64
	tls        *tls.Config // nil: plaintext
}

func (p *peer) note(unit string, v float64) { p.figures[unit] = append(p.figures[unit], v) }

// BenchmarkSteady reports the time from a record's planned send to its delivery, at
// 50 MB/s on one partition.
//
//	go test -run '^$' -bench Steady -benchtime 1x ./integration/cost
func BenchmarkSteady(b *testing.B) { inTurns(b, steady, nil) }

// BenchmarkBulk reports throughput and CPU time for produces and fetches of 1 MB on one
// connection.
//
//	go test -run '^$' -bench Bulk -benchtime 1x ./integration/cost
func BenchmarkBulk(b *testing.B) { inTurns(b, bulk, nil) }

// BenchmarkTLS is BenchmarkBulk with TLS 1.3 and AES-128-GCM.
//
//	go test -run '^$' -bench TLS -benchtime 1x ./integration/cost
func BenchmarkTLS(b *testing.B) { inTurns(b, bulk, kit.NewCA(b)) }

// inTurns runs a load against each broker in turn, and reports the median round. With a
// ca, the load uses a second listener that has TLS.
func inTurns(b *testing.B, run func(b *testing.B, p *peer, topic string), ca *kit.CA) {
	peers := []*peer{{name: "Strandline", figures: map[string][]float64{}}, {name: "Kafka", figures: map[string][]float64{}}}
	sets := []map[string]string{{"log.remote.storage.enable": "false"}, {}}
	plain := []string{kit.FreeAddr(b), kit.FreeAddr(b)}
	for i, p := range peers {
		p.addr = plain[i]
		listeners, controller := "PLAINTEXT://"+plain[i], kit.FreeAddr(b)
		if ca != nil {
			p.addr, p.tls = kit.FreeAddr(b), ca.Client()
			p.tls.ServerName, p.tls.DynamicRecordSizingDisabled = "localhost", true
			listeners += ",SSL://" + p.addr
			maps.Copy(sets[i], ca.Stores(ca.Issue("broker", "localhost")))
			sets[i]["ssl.cipher.suites"] = "TLS_AES_128_GCM_SHA256"
		}
		sets[i]["listeners"], sets[i]["advertised.listeners"] = listeners, listeners
		if p.name == "Kafka" {
			sets[i]["listeners"], sets[i]["controller.quorum.voters"] = listeners+",CONTROLLER://"+controller, "1@"+controller
			sets[i]["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"
		}
	}
	ours, kafka := kit.Start(b, sets[0]), kit.NewKafka(b, b.TempDir(), "1G", sets[1])
	kafka.Addr = plain[1]
	admins := []*bench{{t: b}, {t: b, conn: kafka.Start()}}
	peers[0].pid, peers[1].pid = ours.Pid(), kafka.Pid()
	run(b, peers[1], admins[1].topic()) // warms the JVM
	clear(peers[1].figures)
	for range peerRounds {
		for i, p := range peers {
			kit.Run("sync") // the other broker's dirty pages do not fall into this turn
			admins[i].conn = kit.Dial(b, plain[i])
			run(b, p, admins[i].topic())
			p.note("resident-MB", float64(kit.ProcessOf(b, p.pid).ResidentBytes)/1e6)
		}
	}
	for _, p := range peers {
		b.Run(p.name, func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			for unit, rounds := range p.figures {
				b.Logf("%s: %.2f", unit, rounds)
				b.ReportMetric(slices.Sorted(slices.Values(rounds))[peerRounds/2], unit)
			}
		})
	}
}

// steady sends on a fixed schedule, so that a stall counts for every record it delays.
func steady(b *testing.B, p *peer, topic string) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(p.addr), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(b, err)
	defer producer.Close()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(p.addr), kgo.ConsumeTopics(topic))
	require.NoError(b, err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(b.Context(), 3*steadySeconds*time.Second)
	defer cancel()

	const records = steadySeconds * steadyPerSecond
	start, value := time.Now(), []byte(nil)
	for len(value) < steadyRecordBytes {
		value = append(value, crand.Text()...)
	}
	due := func(i int) time.Time { return start.Add(time.Duration(i) * time.Second / steadyPerSecond) }
	go func() {
		for i := 0; i < records && ctx.Err() == nil; i++ {
			<-time.After(time.Until(due(i)))
			producer.Produce(ctx, &kgo.Record{Value: value}, nil)
		}
	}()
	late := make([]float64, 0, records)
	for len(late) < records {
		fetches := consumer.PollFetches(ctx)
		require.NoError(b, fetches.Err())
		for range fetches.NumRecords() {
			late = append(late, time.Since(due(len(late))).Seconds()*1000)
		}
	}
	late = late[steadyWarmSeconds*steadyPerSecond:]
	slices.Sort(late)
	p.note("p50-ms", late[len(late)/2])
	p.note("p99-ms", late[len(late)*99/100])
	p.note("p99.9-ms", late[len(late)*999/1000])
}

// bulk uses a raw connection and one buffer, so that the client costs little.
func bulk(b *testing.B, p *peer, topic string) {
	builder := recordbatch.NewBuilder(recordbatch.Options{})
	const records, inFlight = 1000, 5
	for value := range records {
		builder.Add(time.Now().UnixMilli(), nil, binary.BigEndian.AppendUint64(make([]byte, 983), uint64(value)))
	}
	batch, conn := builder.Build(), kit.Dial(b, p.addr)
	if p.tls != nil {
		secured := tls.Client(conn.Conn, p.tls)
		require.NoError(b, secured.Handshake()) // the broker does not wait for the preparation
		conn.Conn = secured
	}
	defer conn.Close()
	defer prepareLoad(b, 3*bulkBatches*len(batch)/2)()
	timed := func(name string, load func()) {
		gigabytes := float64(bulkBatches*len(batch)) / 1e9
		start, cpu := time.Now(), servingCPU(b, p.pid)
		load()
		p.note(name+"-MB/s", 1000*gigabytes/time.Since(start).Seconds())
		kit.Run("sync") // lets the broker finish the sync of the segment that it sealed
		p.note(name+"-CPU-s/GB", (servingCPU(b, p.pid)-cpu).Seconds()/gigabytes)
	}
	buffer := make([]byte, 2<<20)
	// receive decodes a response of a version without tagged fields.
	receive := func(req kmsg.Request) kmsg.Response {
		_, err := io.ReadFull(conn, buffer[:4])
		require.NoError(b, err)
		frame, resp := buffer[:binary.BigEndian.Uint32(buffer)], req.ResponseKind()
		_, err = io.ReadFull(conn, frame)
		require.NoError(b, err)
		require.NoError(b, resp.ReadFrom(frame[4:]))
		return resp
	}
	timed("produce", func() {
		req := kit.Produce(8, topic, 0, batch)
		req.Acks = 1
		frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
		for i := range bulkBatches + inFlight {
			if i >= inFlight {
				require.Zero(b, receive(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
			}
			if i < bulkBatches {
				_, err := conn.Write(frame)
				require.NoError(b, err)
			}
		}
	})
	timed("fetch", func() {
		for i := range int64(bulkBatches) {
			req := kit.Fetch(11, topic, 0, i*records, int32(len(batch)))
			conn.Send(req)
			require.Equal(b, len(batch), len(receive(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches))
		}
	})
}

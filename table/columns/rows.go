package columns

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Reading says how to read a record's value. With neither Shape nor Err, the value has no schema.
type Reading struct {
	SchemaID int32 // 0 if the value is not framed
	Shape    *Shape
	Payload  []byte // the value without its frame
	Err      error  // why the value has no shape
}

// Rows collects rows for one schema of a table.
type Rows struct {
	columns  []iceberg.NestedField
	width    int // the bytes of a row of nulls, roughly
	builder  *array.RecordBuilder
	own      *members
	shapes   map[*Shape]*members
	decoding decoding
	// Bytes estimates the memory of the rows since the last Take.
	Bytes int
}

// NewRows needs a schema that Extend has returned for each shape that Add will see.
func NewRows(schema *iceberg.Schema) (*Rows, error) {
	withIDs, err := table.SchemaToArrowSchema(schema, nil, true, false)
	if err != nil {
		return nil, err
	}
	r := &Rows{columns: schema.Fields(), width: 8 * schema.HighestFieldID(), shapes: map[*Shape]*members{}}
	if r.own = bindMembers(own, r.columns, false); doubtful(r.own.sinks) {
		return nil, errors.New("a column that the writer needs, such as _offset, has another type now; drop or rename that column")
	}
	r.builder = array.NewRecordBuilder(memory.DefaultAllocator, withIDs)
	return r, nil
}

// Take returns the rows that were added, and begins a new batch.
func (r *Rows) Take() arrow.RecordBatch {
	r.Bytes = 0
	return r.builder.NewRecordBatch()
}

// errorBytesMax bounds a reason, which may quote the record.
const errorBytesMax = 500

// Add appends the row of a record, and reports whether the record is bad.
func (r *Rows) Add(record *kgo.Record, reading Reading) (bad bool) {
	r.decoding.reset()
	fields, decoded, err := r.decode(reading)
	var reason, raw, plain value
	switch {
	case err != nil:
		reason, raw = text(strings.ToValidUTF8(fmt.Sprintf("%.*s", errorBytesMax, err), "\uFFFD")), blob(record.Value)
	case reading.Shape == nil && utf8.Valid(record.Value):
		plain = blob(record.Value)
	case reading.Shape == nil, r.decoding.partial:
		raw = blob(record.Value)
	}
	headers := value{set: true}
	for _, h := range record.Headers {
		headers.kids = append(headers.kids, value{set: true, kids: []value{text(strings.ToValidUTF8(h.Key, "\uFFFD")), blob(h.Value)}})
		r.Bytes += len(h.Key) + len(h.Value) + 8
	}
	row := r.decoding.room(len(own.fields))
	copy(row.kids, []value{
		integer(int64(record.Partition)), integer(record.Offset), integer(Millis(record) * 1000), blob(record.Key), headers,
		{set: reading.SchemaID != 0, n: int64(reading.SchemaID)},
		boolean(record.Value == nil), reason, raw, plain,
	})
	for i, b := range r.builder.Fields() {
		if fields != nil && fields.from[i] >= 0 {
			fields.write(i, b, &decoded)
		} else {
			r.own.write(i, b, &row)
		}
	}
	r.Bytes += r.width + 8*r.decoding.count + len(record.Key) + len(record.Value) + len(raw.bytes) + len(reason.bytes)
	return err != nil
}

// decode returns no members if the row has no fields.
func (r *Rows) decode(reading Reading) (_ *members, _ value, err error) {
	// A record that makes a library panic would otherwise stop the table at every start.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the decoder failed: %v", cause)
		}
	}()
	shape := reading.Shape
	if shape == nil {
		return nil, value{}, reading.Err
	}
	m := r.shapes[shape]
	if m == nil {
		m = bindMembers(shape.top(), r.columns, true)
		r.shapes[shape] = m
	}
	v, err := shape.decode(&r.decoding, reading.Payload)
	if err != nil || !v.set {
		return nil, v, err
	}
	if m.t != shape.root.plain() {
		v = value{set: true, kids: []value{v}}
	}
	if err := m.fits(&v); err != nil {
		return nil, v, err
	}
	return m, v, nil
}

var (
	earliest = time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	latest   = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli() - 1
)

// Millis returns a record's timestamp, limited to the years 1 to 9999 that engines can show.
//
// The client library multiplies the milliseconds by 10^6 = 2^6 * 15625, which overflows after the
// year 2262. A producer that sends microseconds would thus scatter its rows over centuries.
// Multiplying by the inverse of 15625 undoes the overflow.
func Millis(record *kgo.Record) int64 {
	const inverse = 0x790fb65668c26139 // 15625 * inverse = 1 modulo 2^64
	return min(max(int64(uint64(record.Timestamp.UnixNano())*inverse)>>6, earliest), latest)
}

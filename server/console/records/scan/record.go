package scan

import (
	"bytes"

	"strandline/admin/search"
	"strandline/broker/storage/recordbatch"
)

// Field is a record's key, value, header name or header value, possibly truncated.
type Field struct {
	Bytes []byte // nil for null
	Size  int    // bytes of the field before truncation

	Decoded *Decoded // nil unless a key or value starts with a schema id
}

// Decoded is a key or a value read by its schema.
type Decoded struct {
	SchemaID int
	Message  string // the Protobuf type
	JSON     Field
	Err      error // why there is no JSON
}

// Decoder decodes a whole key or value. It returns nil for one without a schema id.
type Decoder func([]byte) *Decoded

func (f Field) Cut() bool { return len(f.Bytes) < f.Size }

func truncatedField(b []byte, bytesMax int) Field {
	return Field{Bytes: bytes.Clone(b[:min(len(b), bytesMax)]), Size: len(b)}
}

type Header struct{ Name, Value Field }

// Record is a copy of a fetched record or, if Err is set, a placeholder for an unreadable batch.
type Record struct {
	Partition         int32
	Offset, Timestamp int64
	Key, Value        Field
	Headers           []Header
	HeaderCount       int

	Codec         recordbatch.Codec
	Transactional bool
	// Err says why the offsets from Offset to Last cannot be read.
	Err  error
	Last int64
}

// RecordLimits says how much of each record a page holds.
type RecordLimits struct {
	Bytes   int // limit for the key, for the value, and for all headers together
	Headers int
	Decode  Decoder // optional
}

func (l RecordLimits) copyKeyOrValue(b []byte) Field {
	f := truncatedField(b, l.Bytes)
	if l.Decode != nil {
		if f.Decoded = l.Decode(b); f.Decoded != nil {
			f.Decoded.JSON = truncatedField(f.Decoded.JSON.Bytes, l.Bytes)
		}
	}
	return f
}

func (l RecordLimits) copyRecord(v recordbatch.RecordView) Record {
	r := Record{
		Offset:      int64(v.Offset),
		Last:        int64(v.Offset),
		Timestamp:   v.Timestamp,
		Key:         l.copyKeyOrValue(v.Key),
		Value:       l.copyKeyOrValue(v.Value),
		HeaderCount: v.HeaderCount,
	}
	room := l.Bytes
	for name, value := range v.Headers() {
		if len(r.Headers) == l.Headers || room == 0 {
			break
		}
		h := Header{Name: truncatedField(name, room)}
		h.Value = truncatedField(value, room-len(h.Name.Bytes))
		room -= len(h.Name.Bytes) + len(h.Value.Bytes)
		r.Headers = append(r.Headers, h)
	}
	return r
}

// Filter reports whether a record belongs in the result. It sees the record untruncated.
type Filter func(recordbatch.RecordView) bool

// NewSearchFilter returns the filter that search.New describes, and its search, which knows what it may have missed.
func NewSearchFilter(place, text string, decode Decoder) (Filter, *search.Search, error) {
	s, err := search.New(place, []string{text}, func(b []byte) ([]byte, error) {
		if d := decode(b); d != nil {
			return d.JSON.Bytes, d.Err
		}
		return nil, nil
	})
	if err != nil {
		return nil, nil, err
	}
	return func(v recordbatch.RecordView) bool { return s.Matches(v.Key, v.Value, v.Headers()) }, s, nil
}

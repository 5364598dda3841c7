package scan

import (
	"bytes"

	"strandline/broker/storage/recordbatch"
)

// Field is the beginning of a key, a value or a part of a header.
type Field struct {
	Bytes []byte // nil for null
	Size  int    // of the whole field
}

func (f Field) Cut() bool { return len(f.Bytes) < f.Size }

func fieldOf(b []byte, bytesMax int) Field {
	return Field{bytes.Clone(b[:min(len(b), bytesMax)]), len(b)}
}

type Header struct{ Name, Value Field }

// Record is a copy of a record, or stands for a batch that cannot be read.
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

// Keep says how much of each record a page holds.
type Keep struct {
	Bytes   int // of the key, of the value, and of all headers together
	Headers int
}

func (k Keep) copyOf(v recordbatch.View) Record {
	r := Record{
		Offset: int64(v.Offset), Last: int64(v.Offset), Timestamp: v.Timestamp,
		Key: fieldOf(v.Key, k.Bytes), Value: fieldOf(v.Value, k.Bytes), HeaderCount: v.HeaderCount,
	}
	room := k.Bytes
	for name, value := range v.Headers() {
		if len(r.Headers) == k.Headers || room == 0 {
			break
		}
		h := Header{Name: fieldOf(name, room)}
		h.Value = fieldOf(value, room-len(h.Name.Bytes))
		room -= len(h.Name.Bytes) + len(h.Value.Bytes)
		r.Headers = append(r.Headers, h)
	}
	return r
}

// Filter selects records. It sees them whole.
type Filter func(recordbatch.View) bool

// Search returns the filter for a text in a place: "key", "value", "header", "exact" for
// the whole key, or "" for anywhere. It returns nil for another place. NAME=TEXT also
// finds the text in the value of the header with that name.
func Search(place, text string) Filter {
	needle := []byte(text)
	wantedName, wantedValue, paired := bytes.Cut(needle, []byte("="))
	key := func(v recordbatch.View) bool { return bytes.Contains(v.Key, needle) }
	value := func(v recordbatch.View) bool { return bytes.Contains(v.Value, needle) }
	header := func(v recordbatch.View) bool {
		for name, value := range v.Headers() {
			if bytes.Contains(name, needle) || bytes.Contains(value, needle) || paired && bytes.Equal(name, wantedName) && bytes.Contains(value, wantedValue) {
				return true
			}
		}
		return false
	}
	return map[string]Filter{
		"key": key, "value": value, "header": header,
		"exact": func(v recordbatch.View) bool { return bytes.Equal(v.Key, needle) },
		"":      func(v recordbatch.View) bool { return key(v) || value(v) || header(v) },
	}[place]
}

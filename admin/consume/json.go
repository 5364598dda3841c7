package consume

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonRecord is a record as printed by -o json. A key or value, also of a header, that is not UTF-8 is encoded in
// base64, and its Base64 field is true. A key or value decoded by --decode appears as nested JSON instead of a string.
type jsonRecord struct {
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	Timestamp   int64        `json:"timestamp"`
	Key         any          `json:"key"`
	Value       any          `json:"value"`
	Headers     []jsonHeader `json:"headers"`
	KeyBase64   bool         `json:"keyBase64,omitempty"`
	ValueBase64 bool         `json:"valueBase64,omitempty"`
	// DeliveryCount is 1 for a share group's first attempt.
	DeliveryCount int32 `json:"deliveryCount,omitempty"`
	// Only --decode sets the fields below.
	KeySchemaID   *int   `json:"keySchemaId,omitempty"`
	ValueSchemaID *int   `json:"valueSchemaId,omitempty"`
	KeyMessage    string `json:"keyMessage,omitempty"`
	ValueMessage  string `json:"valueMessage,omitempty"`
	KeyError      string `json:"keyError,omitempty"`
	ValueError    string `json:"valueError,omitempty"`
}

type jsonHeader struct {
	Key         string  `json:"key"`
	Value       *string `json:"value"`
	KeyBase64   bool    `json:"keyBase64,omitempty"`
	ValueBase64 bool    `json:"valueBase64,omitempty"`
}

func textOrBase64(b []byte) (s *string, isBase64 bool) {
	if b == nil {
		return nil, false
	}
	v := string(b)
	if !utf8.Valid(b) {
		v, isBase64 = base64.StdEncoding.EncodeToString(b), true
	}
	return &v, isBase64
}

func (d DecodeStatus) jsonValue(b []byte) (value any, isBase64 bool) {
	if d.Decoded {
		return json.RawMessage(b), false
	}
	return textOrBase64(b)
}

func NewJSONRecord(r DisplayRecord) jsonRecord {
	j := jsonRecord{
		Partition:     r.Partition,
		Offset:        r.Offset,
		Timestamp:     r.Timestamp.UnixMilli(),
		Headers:       []jsonHeader{},
		DeliveryCount: r.DeliveryCount(),
	}
	j.Key, j.KeyBase64 = r.KeyDecoding.jsonValue(r.Key)
	j.Value, j.ValueBase64 = r.ValueDecoding.jsonValue(r.Value)
	j.KeySchemaID = r.KeyDecoding.SchemaID
	j.KeyError = r.KeyDecoding.Reason
	j.ValueSchemaID = r.ValueDecoding.SchemaID
	j.ValueError = r.ValueDecoding.Reason
	j.KeyMessage, j.ValueMessage = r.KeyDecoding.Message, r.ValueDecoding.Message
	for _, h := range r.Headers {
		name, keyBase64 := textOrBase64([]byte(h.Key))
		value, valueBase64 := textOrBase64(h.Value)
		j.Headers = append(j.Headers, jsonHeader{Key: *name, Value: value, KeyBase64: keyBase64, ValueBase64: valueBase64})
	}
	return j
}

// DecodeStatus is the outcome of decoding a record's key or value with its schema (--decode).
type DecodeStatus struct {
	SchemaID *int
	Decoded  bool
	Reason   string // why decoding failed
	Message  string // the Protobuf type
}

// DisplayRecord is a record as it is printed. A key or value that was decoded holds JSON.
type DisplayRecord struct {
	*kgo.Record
	KeyDecoding, ValueDecoding DecodeStatus
}

// DecodedPayload is a schema-encoded key or value converted to JSON, or the reason why the conversion failed.
type DecodedPayload struct {
	SchemaID int
	JSON     []byte
	Reason   string
	Message  string // the Protobuf type
}

// WriteJSON writes r in the format of --decode -o json. If key or value is nil, that part of r is written undecoded.
func WriteJSON(w io.Writer, r kgo.Record, key, value *DecodedPayload) error {
	apply := func(d *DecodedPayload, data *[]byte) DecodeStatus {
		if d == nil {
			return DecodeStatus{}
		}
		if d.JSON != nil {
			*data = d.JSON
		}
		return DecodeStatus{&d.SchemaID, d.JSON != nil, d.Reason, d.Message}
	}
	return json.NewEncoder(w).Encode(NewJSONRecord(DisplayRecord{&r, apply(key, &r.Key), apply(value, &r.Value)}))
}

package consume

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/output"
	"strandline/admin/usage"
)

var formatVerb = regexp.MustCompile(`%(h\{|.)`)

// parseFormat validates the output flags and compiles --format.
func (f *consumeFlags) parseFormat() (err error) {
	f.keySeparator = usage.Unescape(f.keySeparator)
	switch {
	case f.format == "":
		return nil
	case f.format == "json" || f.format == "text":
		f.Output = f.format
		return nil
	case f.JSON() || f.headers || f.keySeparator != "":
		return usage.Errorf("--format sets the whole output; leave out -o json, --headers and --key-separator")
	case !strings.Contains(f.format, "%"):
		return usage.Errorf(`--format %s prints no part of a record; want a format such as '%%k=%%v\n'`, output.ShellWord(f.format))
	}
	// %s, %S, %T and a bare %h are kcat's spellings.
	layout := formatVerb.ReplaceAllStringFunc(f.format, func(verb string) string {
		switch verb {
		case "%s":
			return "%v"
		case "%S":
			return "%V"
		case "%T":
			return "%d"
		case "%h":
			return "%h{%k=%v;}"
		}
		return verb
	})
	if f.formatter, err = kgo.NewRecordFormatter(layout); err != nil {
		return usage.Errorf("--format %s: %w; `strandline consume --help` lists the fields", output.ShellWord(f.format), err)
	}
	return nil
}

// printRecord writes one record. A bufio.Writer keeps its first error, so only the
// last write is checked.
func (f *consumeFlags) printRecord(out *bufio.Writer, r shownRecord) error {
	switch {
	case f.JSON():
		return json.NewEncoder(out).Encode(newJSONRecord(r))
	case f.formatter != nil:
		marked := *r.Record
		marked.Key, marked.Value = f.orNullMarker(r.Key), f.orNullMarker(r.Value)
		_, err := out.Write(f.formatter.AppendRecord(out.AvailableBuffer(), &marked))
		return err
	case f.headers:
		pairs := make([]string, len(r.Headers))
		for i, h := range r.Headers {
			pairs[i] = output.Shown(h.Key) + "=" + output.Shown(string(f.orNullMarker(h.Value)))
		}
		_, _ = out.WriteString(strings.Join(pairs, ",") + "\t")
	}
	if f.keySeparator != "" {
		_, _ = out.Write(f.orNullMarker(r.Key))
		_, _ = out.WriteString(f.keySeparator)
	}
	_, _ = out.Write(f.orNullMarker(r.Value))
	return out.WriteByte('\n')
}

func (f *consumeFlags) orNullMarker(b []byte) []byte {
	if b == nil && f.nullMarker != "" {
		return []byte(f.nullMarker)
	}
	return b
}

// jsonRecord is one line of -o json. A key or value that is not UTF-8 is encoded in
// base64, and its Base64 field is true. One that --decode has decoded is JSON, not a string.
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
	ValueBase64 bool    `json:"valueBase64,omitempty"`
}

func text(b []byte) (s *string, isBase64 bool) {
	if b == nil {
		return nil, false
	}
	v := string(b)
	if !utf8.Valid(b) {
		v, isBase64 = base64.StdEncoding.EncodeToString(b), true
	}
	return &v, isBase64
}

func (p part) json(b []byte) (value any, isBase64 bool) {
	if p.decoded {
		return json.RawMessage(b), false
	}
	return text(b)
}

func newJSONRecord(r shownRecord) jsonRecord {
	j := jsonRecord{Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Headers: []jsonHeader{}, DeliveryCount: r.DeliveryCount()}
	j.Key, j.KeyBase64 = r.key.json(r.Key)
	j.Value, j.ValueBase64 = r.value.json(r.Value)
	j.KeySchemaID, j.KeyError, j.ValueSchemaID, j.ValueError = r.key.schemaID, r.key.reason, r.value.schemaID, r.value.reason
	j.KeyMessage, j.ValueMessage = r.key.message, r.value.message
	for _, h := range r.Headers {
		v, isBase64 := text(h.Value)
		j.Headers = append(j.Headers, jsonHeader{Key: h.Key, Value: v, ValueBase64: isBase64})
	}
	return j
}

package consume

import (
	"encoding/json"
	"io"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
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
		return usage.Errorf(`--format %s prints no part of a record; want a format such as '%%k=%%v\n'`,
			output.ShellQuote(f.format))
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
		case "%i":
			f.numbersRecords = true
		case "%h":
			return "%h{%k=%v;}"
		}
		return verb
	})
	if f.formatter, err = kgo.NewRecordFormatter(layout); err != nil {
		return usage.Errorf("--format %s: %w; `strandline consume --help` lists the fields", output.ShellQuote(f.format),
			err)
	}
	return nil
}

// recordWriter is a bufio.Writer, which keeps its first error, or a bytes.Buffer. So only the last write is checked.
type recordWriter interface {
	io.Writer
	io.StringWriter
	io.ByteWriter
	AvailableBuffer() []byte
}

// printRecord writes one record. It is safe for concurrent use.
func (f *consumeFlags) printRecord(out recordWriter, r ops.DisplayRecord) error {
	switch {
	case f.JSON():
		return json.NewEncoder(out).Encode(ops.NewJSONRecord(r))
	case f.formatter != nil:
		marked := *r.Record
		marked.Key, marked.Value = f.orNullMarker(r.Key), f.orNullMarker(r.Value)
		_, err := out.Write(f.formatter.AppendRecord(out.AvailableBuffer(), &marked))
		return err
	case f.headers:
		pairs := make([]string, len(r.Headers))
		for i, h := range r.Headers {
			pairs[i] = output.SafeName(h.Key) + "=" + output.SafeName(string(f.orNullMarker(h.Value)))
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

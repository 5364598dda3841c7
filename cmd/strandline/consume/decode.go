package consume

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	ops "strandline/admin/consume"
	"strandline/admin/output"
	"strandline/schema/serde"
)

// maxDecodeWarnings is the maximum number of decoding failures that are reported individually.
const maxDecodeWarnings = 100

// decoder holds the state of --decode.
type decoder struct {
	codec       *serde.Codec
	failed      atomic.Int64
	unavailable atomic.Bool // a schema could not be fetched
}

func (f *consumeFlags) startDecoding() error {
	if !f.decode {
		return nil
	}
	registry, err := f.Registry()
	f.decoder = &decoder{codec: serde.New(registry)}
	if f.nullMarker == "" {
		f.nullMarker = "null"
	}
	return err
}

// decodeForDisplay decodes a copy of the record, and warns of what does not decode. With --group or --share, an
// unavailable schema registry is fatal, because a record that was printed undecoded would be committed and never
// redelivered.
func (f *consumeFlags) decodeForDisplay(ctx context.Context, r *kgo.Record) (ops.DisplayRecord, error) {
	shown, problems := f.decoder.decode(ctx, r)
	for _, p := range problems {
		where := fmt.Sprintf("the %s at partition %d offset %d", p.part, r.Partition, r.Offset)
		switch {
		case !p.unavailable:
		case ctx.Err() != nil:
			return shown, ctx.Err()
		case f.group != "" || f.share != "":
			return shown, &client.ExplainedError{
				Err: fmt.Errorf("cannot decode %s, which stays in the group: %s", where, output.EscapeLine(p.reason)),
			}
		default:
			f.decoder.unavailable.Store(true)
		}
		if f.decoder.failed.Add(1) <= maxDecodeWarnings {
			f.Notef("warning: %s is shown as bytes: %s", where, p.reason)
		}
	}
	return shown, nil
}

// decodeProblem is why a key or value is shown as bytes.
type decodeProblem struct {
	part, reason string
	unavailable  bool // its schema could not be fetched
}

// decode decodes a copy of the record, and changes nothing else. A nil decoder returns the record as it is.
func (d *decoder) decode(ctx context.Context, r *kgo.Record) (s ops.DisplayRecord, problems []decodeProblem) {
	if d == nil {
		return ops.DisplayRecord{Record: r}, nil
	}
	s.Record = new(*r)
	s.KeyDecoding = d.decodeKeyOrValue(ctx, "key", &s.Key, &problems)
	s.ValueDecoding = d.decodeKeyOrValue(ctx, "value", &s.Value, &problems)
	return s, problems
}

func (d *decoder) decodeKeyOrValue(
	ctx context.Context, part string, data *[]byte, problems *[]decodeProblem,
) (p ops.DecodeStatus) {
	if *data == nil {
		return p
	}
	id, text, err := d.codec.Decode(ctx, *data)
	if !errors.Is(err, serde.ErrNotFramed) {
		p.SchemaID = &id
	} else if part == "key" {
		return p // keys often have no schema id even if the values do
	}
	if err == nil {
		p.Message = d.codec.Message(ctx, *data)
		*data, p.Decoded = text, true
		return p
	}
	p.Reason = client.ExplainError(err)
	unavailable := errors.As(err, new(*serde.UnavailableError))
	if part == "key" && len(*data) == serde.Int64Bytes && (!unavailable || errors.Is(err, client.ErrNoRegistry)) {
		return p // a binary number can look like a schema id, so treat the key as plain
	}
	*problems = append(*problems, decodeProblem{part, p.Reason, unavailable})
	return p
}

// finishDecoding combines the error that ended reading with the failures of --decode.
func (f *consumeFlags) finishDecoding(ctx context.Context, err error) error {
	if (f.decoder != nil || f.searcher != nil) && ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil // a signal came during a request to the registry
	}
	if f.decoder == nil {
		return err
	}
	if n := f.decoder.failed.Load(); n > maxDecodeWarnings {
		f.Notef("warning: %d more keys and values are shown as bytes; -o json gives the reason for each",
			n-maxDecodeWarnings)
	}
	if err == nil && f.decoder.unavailable.Load() {
		return errors.New("some records are not decoded, because their schemas could not be fetched")
	}
	return err
}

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

// decodeForDisplay decodes a copy of the record. With --group or --share, an unavailable schema registry is fatal,
// because a record that was printed undecoded would be committed and never redelivered.
func (f *consumeFlags) decodeForDisplay(ctx context.Context, r *kgo.Record) (s ops.DisplayRecord, err error) {
	if f.decoder == nil {
		return ops.DisplayRecord{Record: r}, nil
	}
	s.Record = new(*r)
	if s.KeyDecoding, err = f.decodeKeyOrValue(ctx, r, "key", &s.Key); err == nil {
		s.ValueDecoding, err = f.decodeKeyOrValue(ctx, r, "value", &s.Value)
	}
	return s, err
}

func (f *consumeFlags) decodeKeyOrValue(
	ctx context.Context, r *kgo.Record, name string, data *[]byte,
) (p ops.DecodeStatus, _ error) {
	if *data == nil {
		return p, nil
	}
	id, text, err := f.decoder.codec.Decode(ctx, *data)
	if !errors.Is(err, serde.ErrNotFramed) {
		p.SchemaID = &id
	} else if name == "key" {
		return p, nil // keys often have no schema id even if the values do
	}
	if err == nil {
		p.Message = f.decoder.codec.Message(ctx, *data)
		*data, p.Decoded = text, true
		return p, nil
	}
	where := fmt.Sprintf("the %s at partition %d offset %d", name, r.Partition, r.Offset)
	p.Reason = client.ExplainError(err)
	unavailable := errors.As(err, new(*serde.UnavailableError))
	if name == "key" && len(*data) == serde.Int64Bytes && (!unavailable || errors.Is(err, client.ErrNoRegistry)) {
		return p, nil // a binary number can look like a schema id, so treat the key as plain
	}
	if unavailable {
		if ctx.Err() != nil {
			return p, ctx.Err()
		}
		if f.group != "" || f.share != "" {
			return p, &client.ExplainedError{
				Err: fmt.Errorf("cannot decode %s, which stays in the group: %s", where, output.EscapeLine(p.Reason)),
			}
		}
		f.decoder.unavailable.Store(true)
	}
	if f.decoder.failed.Add(1) <= maxDecodeWarnings {
		f.Notef("warning: %s is shown as bytes: %s", where, p.Reason)
	}
	return p, nil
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

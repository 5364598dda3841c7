package records

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"strandline/admin/client"
	"strandline/schema/serde"
	"strandline/server/console/page"
	"strandline/server/console/records/scan"
	"strandline/server/console/schemas"
	"strandline/server/console/visit"
)

// The total time that one page may spend on schema registry lookups and on decoding. Decoding is limited because a few
// bytes can expand to megabytes.
const schemaLookupBudget, decodeTimeBudget = 3 * time.Second, 15 * time.Second

var errDecodeTimeout = errors.New("the records take too long to decode; use `strandline consume --decode`")

// decoder decodes the keys and values of one request. Its cache ends with the request, so it
// never holds a schema that another user has fetched.
type decoder struct {
	r     *http.Request
	codec *serde.Codec // nil until a record has a schema id

	lookUps, decoding time.Duration // time left for registry lookups and for decoding
	decoded           bool          // some key or value was decoded
	missed            error
}

func newDecoder(r *http.Request) *decoder {
	d := &decoder{r: r}
	d.resetTimeLimits()
	return d
}

// resetTimeLimits gives the decoder its full time for lookups and decoding again.
func (d *decoder) resetTimeLimits() { d.lookUps, d.decoding = schemaLookupBudget, decodeTimeBudget }

// Missed returns why some possibly valid records were not decoded. It returns nil if there is no schema registry.
func (d *decoder) Missed() error {
	if d.missed == nil {
		return nil
	}
	return fmt.Errorf("some records were not decoded, so a search sees only their bytes: %w", d.missed)
}

// decode decodes a key or value by its schema id. It implements scan.Decoder.
func (d *decoder) decode(b []byte) *scan.Decoded {
	id, _, framed := serde.Split(b)
	if !framed {
		return nil
	}
	text, err := d.decodeToJSON(b)
	if errors.As(err, new(*serde.UnavailableError)) || errors.Is(err, errDecodeTimeout) {
		none := errors.Is(err, client.ErrNoRegistry)
		err = schemas.ExplainError(err)
		if !none && d.missed == nil {
			d.missed = err
		}
	}
	if id == 0 && err != nil {
		return nil // probably plain binary data that starts with zeros, not schema id 0
	}
	if err != nil {
		return &scan.Decoded{SchemaID: id, Err: err}
	}
	d.decoded = true
	return &scan.Decoded{
		SchemaID: id,
		Message:  d.codec.Message(d.r.Context(), b),
		JSON:     scan.Field{Bytes: text, Size: len(text)},
	}
}

func (d *decoder) decodeToJSON(b []byte) ([]byte, error) {
	if d.decoding <= 0 || d.r.Context().Err() != nil {
		return nil, &page.StatusError{Status: http.StatusServiceUnavailable, Err: errDecodeTimeout}
	}
	if d.codec == nil {
		registry, err := visit.Registry(d.r)
		if err != nil {
			return nil, &serde.UnavailableError{Err: err}
		}
		d.codec = serde.New(registry)
	}
	// Cached schemas are still found after this deadline, because they need no request.
	ctx, cancel := context.WithTimeout(d.r.Context(), d.lookUps)
	defer cancel()
	began := time.Now()
	_, err := d.codec.SchemaOf(ctx, b)
	found := time.Now()
	d.lookUps -= found.Sub(began)
	if err != nil {
		return nil, err
	}
	_, text, err := d.codec.Decode(ctx, b)
	d.decoding -= time.Since(found)
	return text, err
}

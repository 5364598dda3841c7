package serde

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/schema/format"
)

const (
	schemaIDHeaderBytes = 5
	// Int64Bytes is the size of a plain 64-bit integer. Most start with a zero byte, and so look like Confluent's
	// framing.
	Int64Bytes = 8
	// schemaCacheBytesMax bounds the total text size of cached schemas. cacheEntryOverheadBytes is the overhead counted
	// for each schema.
	schemaCacheBytesMax, cacheEntryOverheadBytes = 16 << 20, 4 << 10
	// Failed schema lookups are cached briefly, because a binary integer often looks like the magic byte and a schema id.
	cachedFailureTTL, cachedFailuresMax = 2 * time.Second, 10_000
)

// ErrNotFramed is the error for data that does not start with a schema id.
var ErrNotFramed = errors.New("it does not start with a zero byte and a schema id")

// Split returns the schema id and payload of Confluent-framed data. A small plain integer, which would appear to have
// schema id 0, is reported as not framed.
func Split(data []byte) (id int, payload []byte, framed bool) {
	if len(data) < schemaIDHeaderBytes || data[0] != 0 || binary.BigEndian.Uint32(data[1:]) > math.MaxInt32 {
		return 0, nil, false
	}
	id = int(binary.BigEndian.Uint32(data[1:]))
	return id, data[schemaIDHeaderBytes:], id != 0 || len(data) != Int64Bytes
}

// Codec caches the parsed schemas of one registry. Users with different rights need a Codec each.
type Codec struct {
	registry *sr.Client

	mu       sync.Mutex
	schemas  map[int]cachedSchema
	bytes    int
	failures map[int]cachedFailure
	outage   cachedFailure // applies to every id that is not cached
}

type cachedSchema struct {
	schema *format.Schema
	bytes  int
}

type cachedFailure struct {
	err   error
	until time.Time
}

func New(registry *sr.Client) *Codec {
	return &Codec{registry: registry, schemas: map[int]cachedSchema{}, failures: map[int]cachedFailure{}}
}

// Decode returns framed data as one line of JSON. It returns the id with every error but ErrNotFramed.
func (c *Codec) Decode(ctx context.Context, data []byte) (id int, text []byte, err error) {
	id, payload, framed := Split(data)
	if !framed {
		return 0, nil, ErrNotFramed
	}
	schema, err := c.SchemaOf(ctx, data)
	if err != nil {
		return id, nil, err
	}
	if text, err = schema.Decode(payload); err != nil {
		return id, nil, fmt.Errorf("it does not fit schema %d: %w", id, err)
	}
	return id, text, nil
}

// Message returns the full Protobuf message name of data that Decode has accepted, or "".
func (c *Codec) Message(ctx context.Context, data []byte) string {
	id, payload, _ := Split(data)
	schema, err := c.Schema(ctx, id)
	if err != nil {
		return ""
	}
	return schema.MessageNameOf(payload)
}

// Check returns why a schema does not parse with its references, or nil.
func (c *Codec) Check(ctx context.Context, schema sr.Schema) error {
	_, err := c.parse(ctx, schema)
	return err
}

// SchemaOf returns the schema whose id starts data. Eight bytes may instead be a plain integer that only looks like an
// id and a payload, so they must also decode with that schema, and denied access to it is not reported as an
// UnavailableError.
func (c *Codec) SchemaOf(ctx context.Context, data []byte) (*format.Schema, error) {
	id, payload, _ := Split(data)
	schema, err := c.Schema(ctx, id)
	if len(data) != Int64Bytes {
		return schema, err
	}
	if down, ok := errors.AsType[*UnavailableError](err); ok && down.Status == http.StatusForbidden {
		return nil, fmt.Errorf("it may be the number %d, since the registry denies access to schema %d",
			binary.BigEndian.Uint64(data), id)
	}
	if err == nil {
		if _, err := schema.Decode(payload); err != nil {
			return nil, fmt.Errorf("it may be the number %d, since it does not fit schema %d: %w",
				binary.BigEndian.Uint64(data), id, err)
		}
	}
	return schema, err
}

// Schema returns the schema with an id.
func (c *Codec) Schema(ctx context.Context, id int) (*format.Schema, error) {
	if schema, err := c.lookUpCache(id); schema != nil || err != nil {
		return schema, err
	}
	start := time.Now()
	entry, err := c.load(ctx, id)
	if ctx.Err() == nil { // do not cache a failure that this caller's deadline caused
		c.storeInCache(id, entry, err, time.Since(start))
	}
	return entry.schema, err
}

func (c *Codec) lookUpCache(id int) (*format.Schema, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if entry, ok := c.schemas[id]; ok {
		return entry.schema, nil
	}
	for _, f := range []cachedFailure{c.failures[id], c.outage} {
		if time.Now().Before(f.until) {
			return nil, f.err
		}
	}
	return nil, nil
}

func (c *Codec) storeInCache(id int, entry cachedSchema, err error, fetchDuration time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		// A slow failure is kept longer, so that a registry that hangs does not slow every record.
		f := cachedFailure{err, time.Now().Add(max(cachedFailureTTL, fetchDuration))}
		if down, ok := errors.AsType[*UnavailableError](err); ok && down.Status != http.StatusForbidden {
			c.outage = f
			return
		}
		if len(c.failures) >= cachedFailuresMax {
			clear(c.failures)
		}
		c.failures[id] = f
		return
	}
	c.bytes += entry.bytes - c.schemas[id].bytes
	c.schemas[id] = entry
	for other, old := range c.schemas { // evicts in the map's random order
		if c.bytes <= schemaCacheBytesMax {
			break
		}
		if other != id {
			c.bytes -= old.bytes
			delete(c.schemas, other)
		}
	}
}

func (c *Codec) load(ctx context.Context, id int) (cachedSchema, error) {
	stored, err := c.registry.SchemaByID(ctx, id)
	if NotFound(err) {
		return cachedSchema{}, fmt.Errorf("the registry has no schema %d", id)
	}
	if err != nil {
		return cachedSchema{}, newUnavailableError(err)
	}
	entry, err := c.parse(ctx, stored)
	if err != nil {
		return cachedSchema{}, fmt.Errorf("schema %d: %w", id, err)
	}
	return entry, nil
}

func (c *Codec) parse(ctx context.Context, stored sr.Schema) (cachedSchema, error) {
	r := referenceResolver{registry: c.registry, seen: map[string]bool{}}
	source, err := r.fetchSourceWithImports(sr.WithParams(ctx, sr.ShowDeleted), stored)
	if err != nil {
		return cachedSchema{}, err
	}
	schema, err := format.Parse(source)
	return cachedSchema{schema, cacheEntryOverheadBytes + r.bytes}, err
}

// referenceResolver fetches a schema's references from the registry, each once, in the order in which package format
// reads them.
type referenceResolver struct {
	registry *sr.Client
	seen     map[string]bool
	bytes    int
}

func (r *referenceResolver) fetchSourceWithImports(ctx context.Context, stored sr.Schema) (format.Source, error) {
	source := format.Source{Type: format.Type(stored.Type.String()), Text: stored.Schema}
	if stored.Schema == "" { // a gateway may have answered in place of the registry
		return source, newUnavailableError(errors.New("its answer has no schema"))
	}
	r.bytes += len(stored.Schema)
	for _, ref := range stored.References {
		// Parse refuses what is too large
		if r.seen[ref.Name] || len(r.seen) > format.MaxImports || r.bytes > schemaCacheBytesMax {
			continue
		}
		r.seen[ref.Name] = true
		found, err := r.registry.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if NotFound(err) {
			return source, fmt.Errorf("it refers to version %d of subject %q, which the registry does not have",
				ref.Version, ref.Subject)
		}
		if err != nil {
			return source, newUnavailableError(err)
		}
		imported, err := r.fetchSourceWithImports(ctx, found.Schema)
		if err != nil {
			return source, err
		}
		source.Imports = append(source.Imports, format.Import{Name: ref.Name, Source: imported})
	}
	return source, nil
}

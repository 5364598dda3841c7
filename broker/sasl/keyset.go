package sasl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/lestrrat-go/jwx/v3/jwa"
	"github.com/lestrrat-go/jwx/v3/jwk"
	"golang.org/x/time/rate"

	"strandline/metadata/backoff"
	"strandline/metadata/config"
)

const (
	providerTimeout = 5 * time.Second
	keysBytesMax    = 1 << 20
	// unknownKeyEvery limits the reads that tokens with unknown key ids cause.
	unknownKeyEvery = 10 * time.Second
)

// keySet holds the provider's signing keys (JWKS). A failed read keeps the old ones.
type keySet struct {
	cfg     config.OAuth
	client  *http.Client
	limiter *rate.Limiter
	wake    chan struct{}

	mu      sync.Mutex
	keys    jwk.Set
	reading chan struct{} // closed when the read that is due ends; nil if none is due
}

func newKeySet(cfg config.OAuth, client *http.Client) *keySet {
	return &keySet{
		cfg: cfg, client: client, limiter: rate.NewLimiter(rate.Every(unknownKeyEvery), 2),
		wake: make(chan struct{}, 1), keys: jwk.NewSet(), reading: make(chan struct{}),
	}
}

// with returns the keys. If they lack the id, it first waits for a read, if one is allowed.
func (k *keySet) with(ctx context.Context, id string) jwk.Set {
	k.mu.Lock()
	keys := k.keys
	_, known := keys.LookupKeyID(id)
	known = known || id == "" && keys.Len() > 0
	if !known && k.reading == nil && k.limiter.Allow() {
		k.reading = make(chan struct{})
		k.wake <- struct{}{} // follow empties it whenever it clears reading
	}
	reading := k.reading
	k.mu.Unlock()
	if known || reading == nil {
		return keys
	}
	select {
	case <-reading:
	case <-ctx.Done():
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.keys
}

// follow reads the keys until ctx ends, and reports each result.
func (k *keySet) follow(ctx context.Context, report func(error)) {
	for failures := 0; ; {
		keys, err := k.read(ctx)
		if ctx.Err() != nil {
			return
		}
		report(err)
		pause := k.cfg.Refresh
		k.mu.Lock()
		if err == nil {
			k.keys, failures = keys, 0
		} else {
			pause = backoff.Pause(failures, k.cfg.RetryFirst, k.cfg.RetryLongest)
			failures++
		}
		if k.reading != nil {
			close(k.reading)
			k.reading = nil
		}
		if len(k.wake) > 0 {
			<-k.wake
		}
		k.mu.Unlock()
		select {
		case <-time.After(pause):
		case <-k.wake:
		case <-ctx.Done():
			return
		}
	}
}

func (k *keySet) read(ctx context.Context) (jwk.Set, error) {
	text, err := k.download(ctx)
	if err != nil {
		return nil, err
	}
	all, err := jwk.Parse(text, jwk.WithIgnoreParseError(true))
	if err != nil {
		return nil, errors.New("the answer is not a JSON Web Key Set")
	}
	keys := jwk.NewSet()
	for i := range all.Len() {
		// A published symmetric key would let every reader sign tokens.
		if key, _ := all.Key(i); key.KeyType() != jwa.OctetSeq() {
			_ = keys.AddKey(key) // fails only for a duplicate
		}
	}
	return keys, nil
}

func (k *keySet) download(ctx context.Context) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.cfg.KeysURL, nil)
	if err != nil {
		return nil, withoutURL(err)
	}
	if req.URL.Scheme == "file" {
		return os.ReadFile(req.URL.Path + req.URL.Opaque)
	}
	resp, err := k.client.Do(req)
	if err != nil {
		return nil, withoutURL(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the provider answered with status %d", resp.StatusCode)
	}
	return io.ReadAll(io.LimitReader(resp.Body, keysBytesMax))
}

// withoutURL drops the URL from an error, because its query may hold a secret.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

package sasl

import (
	"context"
	"encoding/json"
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

	"strandline/internal/backoff"
	"strandline/metadata/config"
)

const (
	// oauthProviderTimeout includes the lookup, in which each silent name server takes 5 s.
	oauthProviderTimeout = 15 * time.Second
	jwksBytesMax         = 1 << 20
	// unknownKeyRefreshInterval limits how often tokens with unknown key ids cause a JWKS download.
	unknownKeyRefreshInterval = 10 * time.Second
)

// keySet holds the provider's signing keys (JWKS). A failed read keeps the old ones.
type keySet struct {
	cfg     config.OAuth
	client  *http.Client
	limiter *rate.Limiter
	wake    chan struct{}

	mu      sync.Mutex
	keys    jwk.Set
	reading chan struct{} // closed when the pending download ends; nil if none is pending
}

func newKeySet(cfg config.OAuth, client *http.Client) *keySet {
	return &keySet{
		cfg:     cfg,
		client:  client,
		limiter: rate.NewLimiter(rate.Every(unknownKeyRefreshInterval), 2),
		wake:    make(chan struct{}, 1),
		keys:    jwk.NewSet(),
		reading: make(chan struct{}),
	}
}

// keysFor returns the signing keys. If they lack the key id, it first waits for a download, if the rate limit allows
// one.
func (k *keySet) keysFor(ctx context.Context, id string) jwk.Set {
	k.mu.Lock()
	keys := k.keys
	_, known := keys.LookupKeyID(id)
	known = known || (id == "" && keys.Len() > 0)
	if !known && k.reading == nil && k.limiter.Allow() {
		k.reading = make(chan struct{})
		k.wake <- struct{}{} // never blocks: refreshLoop empties wake whenever it clears reading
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

// refreshLoop downloads the signing keys repeatedly until ctx ends, and reports each result.
func (k *keySet) refreshLoop(ctx context.Context, report func(error)) {
	for failures := 0; ; {
		text, err := k.download(ctx)
		if ctx.Err() != nil {
			return
		}
		keys := k.keys // no lock needed: only this goroutine writes k.keys
		if err == nil {
			keys, err = updatedSigningKeys(keys, text)
		}
		report(err)
		pause := k.cfg.Refresh
		if err == nil {
			failures = 0
		} else {
			pause = backoff.Pause(failures, k.cfg.RetryFirst, k.cfg.RetryLongest)
			failures++
		}
		k.mu.Lock()
		k.keys = keys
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

// errNoKeys reports an empty key set, which is how a provider revokes all its keys.
var errNoKeys = errors.New("the key set is empty")

// updatedSigningKeys parses the provider's JWKS response and returns the keys to use, which are valid even if it also
// returns an error. A listed key that fails to parse keeps its old value.
func updatedSigningKeys(old jwk.Set, jwksResponse []byte) (jwk.Set, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	switch err := json.Unmarshal(jwksResponse, &set); {
	case err != nil:
		return old, errors.New("the answer is not a JSON Web Key Set")
	case set.Keys == nil:
		set.Keys = []json.RawMessage{jwksResponse} // the response may be a single key instead of a set
	case len(set.Keys) == 0:
		return jwk.NewSet(), errNoKeys
	}
	keys, fresh := jwk.NewSet(), 0
	var damaged error
	for _, text := range set.Keys { // AddKey fails only for a duplicate
		key, err := jwk.ParseKey(text)
		if err == nil && isVerificationKey(key) {
			_ = keys.AddKey(key)
			fresh++
		} else if was, ok := old.LookupKeyID(keyID(text)); ok && err != nil {
			_ = keys.AddKey(was)
			damaged = fmt.Errorf("the key %q does not parse", keyID(text))
		}
	}
	if fresh == 0 {
		return old, errors.New("the answer has no public key for signatures that parses")
	}
	return keys, damaged
}

// isVerificationKey reports whether a key may be used to verify tokens. Symmetric keys are rejected, because anyone who
// can read the published key could sign tokens with it.
func isVerificationKey(key jwk.Key) bool {
	use, _ := key.KeyUsage()
	return key.KeyType() != jwa.OctetSeq() && (use == "" || use == jwk.ForSignature.String())
}

// keyID returns the id in the JSON of a key, or "".
func keyID(text []byte) string {
	var key struct {
		ID string `json:"kid"`
	}
	_ = json.Unmarshal(text, &key)
	return key.ID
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
	return io.ReadAll(io.LimitReader(resp.Body, jwksBytesMax))
}

// withoutURL drops the URL from an error, because it may hold a secret.
func withoutURL(err error) error {
	switch e, ok := errors.AsType[*url.Error](err); {
	case !ok:
		return err
	case e.Op == "parse": // the cause quotes a part of the URL
		return errors.New("the provider's URL is not valid: percent-encode the special characters of a password in it")
	default:
		return e.Err
	}
}

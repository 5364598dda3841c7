package httpauth

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/schema/registry"
	"strandline/schema/rest"
	"strandline/server/admin"
)

// registryQueueTimeout is how long a request waits while admin.MaxConnections others are running.
const registryQueueTimeout = 10 * time.Second

// RegistryAPI serves an authenticated request to the schema registry.
type RegistryAPI func(context.Context, authorizer.Rights, rest.Request) rest.Response

// Registry is the HTTP handler of the schema registry. It accepts the same credentials as the console, with passwords
// sent by HTTP Basic authentication, and also OAUTHBEARER tokens.
type Registry struct {
	auth   *Handler
	logins requestLogins
	api    atomic.Pointer[RegistryAPI] // nil until Open
}

// NewRegistry returns a Registry, which responds that the broker is starting until Open is called. It fails if the
// cluster requires authentication but has no mechanism that works over HTTP. Config.Pages is not used.
func NewRegistry(cfg Config) (*Registry, error) {
	d := New(cfg)
	d.policy, d.requests = listenerPolicy(cfg.Broker, cfg.Broker.SchemaRegistry.TLS),
		make(chan struct{}, admin.MaxConnections)
	if d.policy.secured && len(d.policy.passwords)+len(d.policy.tokens)+len(d.policy.certificates) == 0 {
		return nil,
			errors.New(
				"the cluster is secured, but has no login that HTTP can carry; give a client listener PLAIN, SCRAM or OAUTHBEARER, " +
					"or use client certificates with an https address and listener.name.admin.ssl.client.auth=requested",
			)
	}
	return &Registry{auth: d, logins: newRequestLogins(d)}, nil
}

// Open begins to admit requests.
func (re *Registry) Open(api RegistryAPI) { re.api.Store(&api) }

// Close ends the requests in progress, and refuses further ones.
func (re *Registry) Close() { re.auth.Close() }

func (re *Registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(re.auth.life, cancel)()
	out, refusal := re.serve(w, r.WithContext(ctx))
	if refusal != nil {
		out = rest.ErrorResponse(refusal)
	}
	setSecurityHeaders(w.Header())
	switch out.Status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", `Basic realm="schema registry", charset="UTF-8"`)
		if len(re.auth.policy.tokens) > 0 {
			w.Header().Add("WWW-Authenticate", `Bearer realm="schema registry"`)
		}
	case http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	}
	w.Header().Set("Content-Type", rest.ContentType)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(bodyTimeout))
	w.WriteHeader(out.Status)
	_, _ = w.Write(out.Body)
}

func (re *Registry) serve(w http.ResponseWriter, r *http.Request) (none rest.Response, _ *registry.Error) {
	if refusal := re.checkRequest(r); refusal != nil {
		return none, refusal
	}
	caller := authorizer.Rights{
		Caller:     audit.Caller{Principal: peer.Anonymous, Remote: r.RemoteAddr, Listener: config.RegistryListener},
		Authorizer: re.auth.cfg.Authorizer,
	}
	if re.auth.policy.secured {
		switch refusal := re.logins.authenticate(r, &caller); {
		case refusal == nil:
		case refusal.Status == http.StatusServiceUnavailable:
			return none, registry.Errorf(registry.CodeUnavailable, "%s", refusal.Reason)
		default:
			return none, registry.Errorf(registry.CodeUnauthorized, "%s", refusal.Reason)
		}
	}
	if !acquireSlot(r, re.auth.requests, registryQueueTimeout) {
		return none, registry.Errorf(registry.CodeUnavailable,
			"The schema registry has too many requests at once. Try again.")
	}
	defer func() { <-re.auth.requests }()
	body, err := readLimitedBody(w, r, rest.RequestBodyBytesMax)
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return none, rest.BodyTooLargeError()
	case err != nil:
		return none, registry.Errorf(http.StatusBadRequest, "The request did not arrive whole")
	}
	return (*re.api.Load())(r.Context(), caller, rest.Request{
		Method: r.Method,
		Target: r.URL.EscapedPath() + "?" + r.URL.RawQuery,
		Body:   body,
	}), nil
}

// checkRequest returns why a request is refused whatever its credentials, or nil.
func (re *Registry) checkRequest(r *http.Request) *registry.Error {
	plan := re.auth.policy
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch {
	case crossOrigin.Check(r) != nil || isCrossOriginEmbed(r) || !sameOrigin(r):
		return registry.Errorf(registry.CodeForbidden,
			"The schema registry refuses requests from the pages of another origin.")
	case !plan.secured && admin.MayBeRebound(r) && !plan.hosts.Match(r.Host):
		return registry.Errorf(registry.CodeForbidden,
			"This node does not know this host name. Use its IP address, or add the name to console.hosts.")
	case plan.secured && crossesNetworkInClear(r):
		return registry.Errorf(registry.CodeForbidden,
			"A login needs HTTPS or loopback. Give schema.registry.listeners an https address.")
	case r.ContentLength > rest.RequestBodyBytesMax:
		return rest.BodyTooLargeError()
	case r.ContentLength != 0 && kind != "" && kind != "application/octet-stream" && !strings.HasSuffix(kind, "json"):
		return registry.Errorf(http.StatusUnsupportedMediaType,
			"HTTP 415 Unsupported Media Type: send the header Content-Type: %s", rest.ContentType)
	case re.api.Load() == nil || re.auth.life.Err() != nil:
		return registry.Errorf(registry.CodeUnavailable, "The broker serves no clients now: %s",
			strings.Join(re.auth.cfg.Ready().Reasons, "; "))
	}
	return nil
}

// sameOrigin checks the origin of read requests too, which http.CrossOriginProtection always allows.
func sameOrigin(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	return origin == "" || origin == "http://"+r.Host || origin == "https://"+r.Host
}

// acquireSlot acquires the semaphore slots. It returns false if timeout passes or the request ends first.
func acquireSlot(r *http.Request, slots chan struct{}, timeout time.Duration) bool {
	select {
	case slots <- struct{}{}:
		return true
	case <-time.After(timeout):
	case <-r.Context().Done():
	}
	return false
}

// readLimitedBody reads a body of at most limit bytes, within bodyTimeout.
func readLimitedBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength == 0 {
		return nil, nil
	}
	// net/http lifts the deadline at the end of the body.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout))
	return io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
}

package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/internal/textfile"
	"strandline/metadata/access"
	"strandline/schema/registry"
)

// RequestBodyBytesMax bounds the body of a request.
const RequestBodyBytesMax = 4 << 20

// ContentType is the content type of all responses.
const ContentType = "application/vnd.schemaregistry.v1+json"

// Registry reads and changes the registry's state; registrycoord.Registry documents the methods.
type Registry interface {
	Read(ctx context.Context, query func(*registry.State) error) error
	ReadByID(ctx context.Context, id int, query func(*registry.State) error) error
	Change(ctx context.Context, c registry.Change) (registry.Outcome, error)
}

// Request is an HTTP request without its headers.
type Request struct {
	Method string `json:"method"`
	Target string `json:"target"` // the escaped path, and the query
	Body   []byte `json:"body,omitempty"`
}

// Response is the answer to a Request.
type Response struct {
	Status int    `json:"status"`
	Body   []byte `json:"body"`
}

// ErrorResponse returns the Response for an error.
func ErrorResponse(err *registry.Error) Response {
	body, _ := json.Marshal(err) // a number and a string always encode
	return Response{err.Status(), body}
}

// API serves the schema registry's REST routes.
type API struct {
	registry Registry
	audit    *audit.Log
	requests *prometheus.CounterVec
}

// New returns an API, and registers its counter.
func New(r Registry, log *audit.Log, metrics prometheus.Registerer) *API {
	a := &API{
		registry: r,
		audit:    log,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_schema_requests_total",
			Help: "Admitted requests to the schema registry, by the class of their HTTP status: 2xx, 4xx or 5xx.",
		}, []string{"status"}),
	}
	for _, class := range []string{"2xx", "4xx", "5xx"} {
		a.requests.WithLabelValues(class)
	}
	metrics.MustRegister(a.requests)
	return a
}

// call holds one request's parsed parts and its caller's rights.
type call struct {
	*API
	rights authorizer.Rights
	query  url.Values
	body   []byte
	// The parts of the path, where the route has them.
	subject     string
	version, id int
}

// rawResponse is a response body that is sent without JSON encoding.
type rawResponse string

// Serve answers a request with the caller's rights.
func (a *API) Serve(ctx context.Context, rights authorizer.Rights, r Request) Response {
	rights.API = "SchemaRegistry"
	value, err := a.route(ctx, &call{API: a, rights: rights, body: r.Body}, r)
	out := Response{Status: http.StatusOK}
	if raw, ok := value.(rawResponse); ok {
		out.Body = []byte(raw)
	} else if err == nil {
		out.Body, err = json.Marshal(value)
	}
	if err != nil {
		refusal := registry.Errorf(http.StatusInternalServerError, "%v", err)
		errors.As(err, &refusal)
		out = ErrorResponse(refusal)
	}
	a.requests.WithLabelValues(strconv.Itoa(out.Status/100) + "xx").Inc()
	return out
}

func (a *API) route(ctx context.Context, c *call, r Request) (any, error) {
	path, query, _ := strings.Cut(r.Target, "?")
	c.query, _ = url.ParseQuery(query) // a parameter that does not parse counts as absent
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(path, "/"), "/"), "/")
	switch {
	case len(r.Body) > RequestBodyBytesMax:
		return nil, BodyTooLargeError()
	case !c.rights.Ready():
		return nil, registry.Errorf(registry.CodeUnavailable, "The broker has not loaded the ACLs yet")
	}
	status := http.StatusNotFound
	for _, route := range routes {
		pattern := strings.Split(route.path[1:], "/")
		if !slices.EqualFunc(pattern, parts, func(want, part string) bool {
			return want == part || (strings.HasPrefix(want, "{") && part != "")
		}) {
			continue
		}
		status = http.StatusMethodNotAllowed
		if route.method != r.Method {
			continue
		}
		if err := c.parsePath(pattern, parts); err != nil {
			return nil, err
		}
		if err := c.authorize(ctx, route.method, route.needs); err != nil {
			return nil, err
		}
		return route.serve(c, ctx)
	}
	return nil, registry.Errorf(status, "HTTP %d %s", status, http.StatusText(status))
}

// BodyTooLargeError is the error for a body of more than RequestBodyBytesMax bytes.
func BodyTooLargeError() *registry.Error {
	return registry.Errorf(http.StatusRequestEntityTooLarge, "The request has more than %d bytes", RequestBodyBytesMax)
}

func (c *call) parsePath(pattern, parts []string) (err error) {
	for i, part := range parts {
		number, notNumber := strconv.ParseInt(part, 10, 32)
		switch pattern[i] {
		case "{subject}":
			if c.subject, err = url.PathUnescape(part); err != nil {
				return registry.Errorf(http.StatusBadRequest, "The subject is not escaped correctly: %v", err)
			}
		case "{id}":
			c.id = int(number)
			if notNumber != nil {
				return registry.Errorf(http.StatusNotFound, "HTTP 404 Not Found")
			}
		case "{version}":
			c.version = int(number)
			if strings.EqualFold(part, "latest") {
				c.version = registry.LatestVersion
			} else if notNumber != nil || (number < 1 && number != registry.LatestVersion) {
				return registry.Errorf(
					registry.CodeInvalidVersion,
					"The specified version '%s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string \"latest\"",
					part,
				)
			}
		}
	}
	return nil
}

// authorize checks the caller's ACLs for op on the subject. A change without a subject is checked against the cluster.
func (c *call) authorize(ctx context.Context, method string, op access.Operation) error {
	switch {
	case method == http.MethodGet && c.version > 0 && !c.mayDescribe(c.subject):
		return c.authorizeAsReference(ctx)
	case c.subject != "":
		return c.authorizeSubject(op, c.subject)
	case op != access.Describe:
		return c.authorizeAlterCluster()
	}
	return nil
}

// authorizeAsReference lets a caller who may read a schema also read the versions that it refers
// to, at any depth. Records do not decode without them.
func (c *call) authorizeAsReference(ctx context.Context) error {
	return c.registry.Read(ctx, func(s *registry.State) error {
		v, err := s.Version(c.subject, c.version, true)
		seen := map[registry.Version]bool{}
		for queue := []registry.Version{v}; err == nil && len(queue) > 0; queue = queue[1:] {
			for _, by := range s.Referrers(queue[0], true) {
				if c.mayDescribe(by.Subject) {
					return nil
				}
				if !seen[by] {
					seen[by], queue = true, append(queue, by)
				}
			}
		}
		return c.authorizeSubject(access.Describe, c.subject)
	})
}

// aclTopicOfSubject returns the name under which ACLs cover a subject.
func aclTopicOfSubject(subject string) string {
	topic, found := strings.CutSuffix(subject, "-value")
	if !found {
		topic = strings.TrimSuffix(subject, "-key")
	}
	return cmp.Or(topic, subject)
}

func (c *call) authorizeSubject(op access.Operation, subject string) error {
	if c.rights.May(op, access.Topic, aclTopicOfSubject(subject)) {
		return nil
	}
	return registry.Errorf(registry.CodeForbidden, "%s lacks %s on the topic %s, which covers the subject %s",
		c.rights.Principal, op, aclTopicOfSubject(subject), subject)
}

func (c *call) authorizeAlterCluster() error {
	if c.rights.May(access.Alter, access.Cluster, access.ClusterName) {
		return nil
	}
	return registry.Errorf(registry.CodeForbidden, "%s lacks Alter on the cluster", c.rights.Principal)
}

func (c *call) mayDescribe(subject string) bool {
	return c.rights.MayList(access.Describe, access.Topic, aclTopicOfSubject(subject))
}

func (c *call) boolParam(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

// decodeBody parses the JSON body, which may be in any text encoding that editors save.
func (c *call) decodeBody(into any) error {
	if err := json.Unmarshal([]byte(textfile.Text(c.body)), into); err != nil {
		return registry.Errorf(http.StatusBadRequest, "The body is not the JSON that this route takes: %v", err)
	}
	return nil
}

// paginate applies the parameters offset and limit. The result is never nil.
func paginate[T any](c *call, all []T) []T {
	offset, _ := strconv.Atoi(c.query.Get("offset"))
	limit, err := strconv.Atoi(c.query.Get("limit"))
	if err != nil || limit < 0 {
		limit = math.MaxInt
	}
	all = all[min(max(offset, 0), len(all)):]
	return append([]T{}, all[:min(limit, len(all))]...)
}

package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"strandline/admin/report"
	"strandline/broker/security/authorizer"
	"strandline/internal/finding"
	"strandline/metadata/image"
)

// catchUpTimeout is how long a status request waits for a controller. It outlasts an election.
const confirmMax = 2 * time.Second

// Query holds the inputs of a status response: the metadata, the topic and the caller.
type Query struct {
	img   *image.Image
	topic *image.Topic // nil: all topics
	Stale bool         // no controller has confirmed img

	url    *url.URL
	caller authorizer.Rights // the zero value on the admin listener
	filter finding.Filter    // redacts the text that caller may not see
}

func (q Query) wants(t *image.Topic) bool {
	return (q.topic == nil || q.topic.ID == t.ID) && !q.hides(t.Name)
}

// Errors that Reporter.Query returns.
var (
	ErrNotReady = errors.New("the broker is not ready")
	ErrNoTopic  = errors.New("there is no topic")
)

// endpoints maps each status path to the builder of its response. All are read-only.
var pages = map[string]page{
	report.TierPath:     encoded((*Reporter).Tier),
	report.SegmentsPath: encoded((*Reporter).Segments),
	report.TopicPath:    encoded((*Reporter).Topic),
	report.SizesPath:    encoded((*Reporter).Sizes),
	report.TrafficPath:  encoded((*Reporter).Traffic),
	report.ClusterPath:  encoded((*Reporter).Cluster),
	report.ClientsPath:  encoded((*Reporter).Clients),
}

type page func(*Reporter, context.Context, Query) (json.RawMessage, error)

func encoded[T any](build func(*Reporter, context.Context, Query) (T, error)) page {
	return func(r *Reporter, ctx context.Context, q Query) (json.RawMessage, error) {
		body, err := build(r, ctx, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(body)
	}
}

// Query prepares a status query about a topic, or about all topics if name is "". It waits
// for a controller to confirm the metadata. Its errors are ErrNotReady and ErrNoTopic.
func (r *Reporter) Query(ctx context.Context, name string) (Query, error) {
	if !r.Serving() {
		return Query{}, fmt.Errorf("%w: %s", ErrNotReady, strings.Join(r.Readiness().Reasons, "; "))
	}
	q, ok := Query{Stale: !r.confirm(ctx)}, false
	q.img = r.Meta.Image()
	if q.topic, ok = q.img.Topic(name); !ok && name != "" {
		return q, fmt.Errorf("%w %q", ErrNoTopic, name)
	}
	return q, nil
}

// page builds the status response at u.
func (r *Reporter) page(ctx context.Context, caller authorizer.Rights, build page, u *url.URL) report.Page {
	if err := checkPage(caller, u); err != nil {
		return report.Page{Status: http.StatusForbidden, Error: err.Error()}
	}
	q, err := r.Query(ctx, u.Query().Get("topic"))
	page := report.Page{Status: http.StatusOK, Stale: q.Stale}
	if err == nil {
		q.url, q.caller, q.filter = u, caller, filterOf(caller)
		page.Body, err = build(r, ctx, q)
	}
	switch {
	case errors.Is(err, ErrNotReady):
		page.Status, page.Error = http.StatusServiceUnavailable, err.Error()
	case errors.Is(err, ErrNoTopic):
		page.Status, page.Error = http.StatusNotFound, err.Error()
	case err != nil:
		page.Status, page.Error = http.StatusInternalServerError, err.Error()
	}
	return page
}

// confirm reports whether this node's metadata is up to date.
func (r *Reporter) confirm(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmMax)
	defer cancel()
	return !r.Meta.Image().Clustered() || r.Meta.CatchUp(ctx) == nil
}

// Handlers returns the admin listener's status handlers, by path.
func (r *Reporter) Handlers() map[string]http.Handler {
	handlers := map[string]http.Handler{}
	for path := range pages {
		handlers[path] = http.HandlerFunc(r.servePage)
	}
	return handlers
}

func (r *Reporter) servePage(w http.ResponseWriter, req *http.Request) {
	page := r.page(req.Context(), authorizer.Rights{}, pages[req.URL.Path], req.URL)
	if page.Status != http.StatusServiceUnavailable {
		w.Header().Set(report.ClusterIDHeader, r.Meta.ClusterID())
	}
	if page.Stale {
		w.Header().Set(report.StaleHeader, "true")
	}
	if page.Status != http.StatusOK {
		http.Error(w, page.Error, page.Status)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(page.Body, '\n'))
}

// ResponseForClient returns a status response for a Kafka listener, or nil. A lone broker
// offers only the cluster's status, its clients and its traffic there:
// admin.listeners decides about the others, so the console gets them too.
func (r *Reporter) PageForClient(ctx context.Context, caller authorizer.Rights, path string) []byte {
	u, err := url.Parse(path)
	if err != nil {
		return nil
	}
	build := kafkaPages[u.Path]
	if build == nil {
		always := u.Path == report.ClusterPath || u.Path == report.ClientsPath || u.Path == report.TrafficPath
		if build = pages[u.Path]; build == nil || !always && !caller.Console && !r.Meta.Image().Clustered() {
			return nil
		}
	}
	page, err := json.Marshal(r.page(ctx, caller, build, u))
	if err != nil {
		return nil
	}
	return page
}

package serve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"strandline/cmd/report"
	"strandline/metadata/image"
)

// confirmMax is how long a page waits for a controller. It outlasts an election.
const confirmMax = 2 * time.Second

// pageQuery is what a status page is built from.
type pageQuery struct {
	img   *image.Image
	topic *image.Topic // nil: all topics
	stale bool         // no controller has confirmed img
}

func (q pageQuery) wants(t *image.Topic) bool { return q.topic == nil || q.topic.ID == t.ID }

var errNoTopic = errors.New("there is no topic")

// pages returns the status pages by path. None changes anything.
func (n *Node) pages() map[string]func(context.Context, pageQuery) (any, error) {
	return map[string]func(context.Context, pageQuery) (any, error){
		report.TierPath:     n.tierPage,
		report.SegmentsPath: n.segmentsPage,
		report.TopicPath:    n.topicPage,
		report.SizesPath:    n.sizesPage,
		report.ClusterPath:  n.clusterPage,
	}
}

// page builds the status page at u.
func (n *Node) page(ctx context.Context, u *url.URL) report.Page {
	if !n.ready.Load() {
		return report.Page{Status: http.StatusServiceUnavailable, Error: "the broker is not ready: " + strings.Join(n.readiness().Reasons, "; ")}
	}
	q := pageQuery{stale: !n.confirm(ctx)}
	q.img = n.meta.Image()
	page := report.Page{Status: http.StatusOK, Stale: q.stale}
	var err error
	switch page.Body, err = n.pageBody(ctx, u, q); {
	case errors.Is(err, errNoTopic):
		page.Status, page.Error = http.StatusNotFound, err.Error()
	case err != nil:
		page.Status, page.Error = http.StatusInternalServerError, err.Error()
	}
	return page
}

func (n *Node) pageBody(ctx context.Context, u *url.URL, q pageQuery) ([]byte, error) {
	name, ok := u.Query().Get("topic"), false
	if q.topic, ok = q.img.Topic(name); !ok && name != "" {
		return nil, fmt.Errorf("%w %q", errNoTopic, name)
	}
	body, err := n.pages()[u.Path](ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(body)
}

// confirm reports whether this node's metadata is up to date.
func (n *Node) confirm(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmMax)
	defer cancel()
	return !n.meta.Image().Clustered() || n.meta.CatchUp(ctx) == nil
}

// pageHandlers returns the status pages for the admin listener.
func (n *Node) pageHandlers() map[string]http.Handler {
	handlers := map[string]http.Handler{}
	for path := range n.pages() {
		handlers[path] = http.HandlerFunc(n.servePage)
	}
	return handlers
}

func (n *Node) servePage(w http.ResponseWriter, r *http.Request) {
	page := n.page(r.Context(), r.URL)
	if page.Status != http.StatusServiceUnavailable {
		w.Header().Set(report.ClusterIDHeader, n.line.ClusterID)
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

// pageForClient returns a status page for a Kafka listener, or nil. A lone broker
// offers only the cluster's status there: admin.listeners decides about the others.
func (n *Node) pageForClient(ctx context.Context, path string) []byte {
	u, err := url.Parse(path)
	if err != nil || n.pages()[u.Path] == nil || u.Path != report.ClusterPath && !n.meta.Image().Clustered() {
		return nil
	}
	page, err := json.Marshal(n.page(ctx, u))
	if err != nil {
		return nil
	}
	return page
}

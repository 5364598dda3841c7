package erasure

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/peer"
	"strandline/internal/textfile"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// Config configures a Service. Every field is required.
type Config struct {
	Self cluster.BrokerID
	// Attached says that the store is another cluster's.
	Attached bool
	Mesh     *peer.Mesh
	Image    func() *image.Image
	Catalog  watch.Catalog
	// CatchUp waits until this broker has applied all metadata that the controller has committed.
	CatchUp  func(context.Context) error
	Settings func(*image.Topic) config.Topic

	// Rewrite replaces one object. Calls do not overlap.
	Rewrite func(context.Context, Object) (Outcome, error)
	// Damage returns an error while one of a partition's objects is known to be damaged or missing.
	Damage func(cluster.TopicPartition) error

	Store  objstore.Store
	Layout func(context.Context) (manifest.Layout, error)
	// Window returns the recovery window that covers a partition of an existing topic now.
	Window func(cluster.TopicPartition) time.Duration
	// StaticWindow is this broker's own remote.recovery.window.ms.
	StaticWindow time.Duration
	// HurryJournal has the journal's needless objects deleted now, if that is this broker's job.
	HurryJournal func()

	FS disk.FS
	// LogDirs returns the log directories, each with why it is offline, or nil.
	LogDirs func() map[string]error
	// CachesRetired reports whether the caches may have parts of a topic's objects that are no longer live.
	CachesRetired func(cluster.TopicID) bool

	Logger *slog.Logger
}

// Service answers the actions of `topic erase` on one broker.
type Service struct {
	cfg     Config
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	// turn is held by the one job that works. That bounds the scratch space, and keeps two jobs off one object.
	turn chan struct{}

	mu   sync.Mutex
	jobs map[string]*job
}

// New returns a Service. Other brokers reach it after RegisterHandlers.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, turn: make(chan struct{}, 1), jobs: map[string]*job{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close cancels the rewrites and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel() // under the lock, so that no job starts afterwards
	s.mu.Unlock()
	s.running.Wait()
}

// Paths lists the actions that Act answers.
var Paths = []string{PlanPath, RewritePath, BrokersPath, StorePath}

// Act answers an action with an Answer. mayDelete reports whether the caller has Delete on a topic.
func (s *Service) Act(ctx context.Context, path string, body []byte, mayDelete func(topic string) bool) any {
	var r Request
	if err := json.Unmarshal(body, &r); err != nil {
		return Answer[any]{Refusal: Refusal("the request is malformed: " + err.Error())}
	}
	r.Changes = r.Changes || r.Work != nil
	result, err := s.act(ctx, path, r, mayDelete)
	if refusal, final := errors.AsType[Refusal](err); final {
		return Answer[any]{Refusal: refusal}
	}
	if err != nil {
		return Answer[any]{Obstacle: err.Error()}
	}
	return Answer[any]{Result: result, startedWork: path == RewritePath && r.Work != nil}
}

func (s *Service) act(ctx context.Context, path string, r Request, mayDelete func(string) bool) (any, error) {
	if !mayDelete(r.Topic) {
		return nil, Refusal("TOPIC_AUTHORIZATION_FAILED: an erasure needs Delete on topic " + textfile.QuoteName(r.Topic))
	}
	t, err := s.admit(ctx, r)
	if err != nil {
		return nil, err
	}
	switch path {
	case PlanPath:
		return s.plan(t, r.Records)
	case RewritePath:
		return s.advance(ctx, t, r.Job, r.Work)
	case BrokersPath:
		return s.findCopies(ctx, t, r.Below), nil
	}
	return s.list(ctx, t, r.Below, r.Page)
}

// admit returns a request's topic, unless the topic refuses an erasure (E4).
func (s *Service) admit(ctx context.Context, r Request) (*image.Topic, error) {
	if err := s.cfg.CatchUp(ctx); err != nil {
		return nil, err
	}
	img := s.cfg.Image()
	t, exists := img.Topic(r.Topic)
	if !exists || cluster.IsCoordinatorTopic(r.Topic) {
		return nil, Refusal(fmt.Sprintf("there is no topic %s to erase from; `strandline topic list` lists the topics",
			textfile.QuoteName(r.Topic)))
	}
	if !r.TopicID.IsZero() && r.TopicID != t.ID {
		return nil, Refusal(fmt.Sprintf("topic %s was deleted and created again during the erasure", t.Name))
	}
	settings := s.cfg.Settings(t)
	facts := topicFacts{
		tiered:    t.Tiered && settings.Tiered,
		compacted: settings.CleanupPolicy.Compact(),
		attached:  s.cfg.Attached || t.IsAttached(),
		held:      t.Hold != cluster.NoHold || img.Recovering(),
		protected: t.Protected(),
		nodes:     img.Nodes(),
	}
	if why := facts.obstacleTo(r.Changes); why != "" {
		return nil, Refusal(fmt.Sprintf("records cannot be erased from topic %s, because %s", t.Name, why))
	}
	return t, nil
}

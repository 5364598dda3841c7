package verify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
	"strandline/tiering/sweep"
)

const (
	// pollTimeout is how long StartOrPoll waits for a verification to end.
	pollTimeout = 500 * time.Millisecond
	// idleTimeout is how long after the client's last poll a verification is cancelled and forgotten (Y3).
	idleTimeout = 30 * time.Second
	// concurrentVerificationsMax bounds the concurrent verifications. Those with Request.Capped are counted separately,
	// so that they cannot block the others.
	concurrentVerificationsMax = 4
	// findingsPerResponse limits the bad objects listed in one poll response, and the unknown objects listed in total.
	findingsPerResponse = 1000
	// SharedCapBytesPerSecond is the combined read rate, in bytes per second, of a broker's verifications with
	// Request.Capped.
	SharedCapBytesPerSecond = 50 << 20
)

// Config configures a Service.
type Config struct {
	Store     objstore.Store
	Catalog   watch.Catalog
	Image     func() *image.Image
	Ownership *location.Ownership
	// CatchUp returns once the metadata has all that the controller has committed.
	CatchUp func(context.Context) error
	// ConfirmPath returns nil if this broker reads the same store as most others (Y5).
	ConfirmPath func(context.Context) error
	Sweeper     *sweep.Sweeper
	Backup      *backup.Writer
	// Remote records the bad objects that verifications find.
	Remote *remotelog.Log
	// Save makes the findings durable before a verification ends.
	Save func()
	// Self and Mesh are used to ask the other brokers what they have written, and to send them the results.
	Self cluster.BrokerID
	Mesh *peer.Mesh
}

// Request says what a verification checks.
type Request struct {
	// ID identifies the verification. One `tier verify` command sends the same ID with every poll.
	ID     string
	Topics []*image.Topic
	// WholeStore adds the objects that belong to none of the Topics.
	WholeStore     bool
	BytesPerSecond int64 // 0: no limit
	// NewerThan, if above 0, skips the segment objects that were written longer ago.
	NewerThan time.Duration
	// Capped additionally limits the verification's read rate to its share of SharedCapBytesPerSecond.
	Capped bool
	// Began, if set, is called if the request starts a new verification instead of polling an existing one.
	Began func()
	// Seen is the number of bad objects that the command has received.
	Seen int
}

// Rate returns the most bytes per second that the run may read, or 0 for no limit.
func (r Request) Rate() int64 {
	if r.Capped && (r.BytesPerSecond <= 0 || r.BytesPerSecond > SharedCapBytesPerSecond) {
		return SharedCapBytesPerSecond
	}
	return max(r.BytesPerSecond, 0)
}

// Service runs the verifications of one broker.
type Service struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
	capped ratelimit.Limiter

	mu      sync.Mutex
	runs    map[string]*verification
	reading map[bool]int // number of running verifications, by Request.Capped
}

// NewService returns a Service that waits for requests.
func NewService(cfg Config) *Service {
	s := &Service{cfg: cfg, runs: map[string]*verification{}, reading: map[bool]int{}}
	s.capped.SetRate(SharedCapBytesPerSecond)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.done.Go(s.recheckLoop)
	peer.Handle(cfg.Mesh, verifyResultMethod, peer.InterBroker, s.handleResult)
	peer.Handle(cfg.Mesh, expectedMethod, peer.InterBroker, s.cfg.answerAsWriter)
	peer.Handle(cfg.Mesh, expirationsMethod, peer.InterBroker, s.cfg.handleExpirations)
	return s
}

// Close ends all verifications.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	for _, r := range s.runs {
		r.idle.Stop()
	}
	s.mu.Unlock()
	s.done.Wait()
}

// StartOrPoll starts the requested verification unless it exists, and waits briefly for its end.
func (s *Service) StartOrPoll(ctx context.Context, req Request) (Progress, error) {
	r, err := s.findOrStartVerification(req)
	if err != nil {
		return Progress{}, err
	}
	select {
	case <-r.ended:
	case <-time.After(pollTimeout):
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.progress
	unseen := p.Bad[min(max(req.Seen, 0), len(p.Bad)):]
	p.Bad, p.Ended = slices.Clone(unseen[:min(len(unseen), findingsPerResponse)]), p.Ended &&
		len(unseen) <= findingsPerResponse
	if !p.Ended {
		p.Unknown = nil
	}
	return p, nil
}

func (s *Service) findOrStartVerification(req Request) (*verification, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r := s.runs[req.ID]; {
	case s.ctx.Err() != nil:
		return nil, errors.New("the broker is stopping; run the command again")
	case r != nil:
		r.idle.Reset(idleTimeout)
		return r, nil
	case s.reading[req.Capped] >= concurrentVerificationsMax:
		return nil, errors.New(
			"too many runs of `strandline tier verify` are under way on this broker; try again later, or ask another broker")
	}
	r := &verification{Config: s.cfg, Request: req, ended: make(chan struct{})}
	r.progress = Progress{Run: cluster.NewUUID().String(), Report: Report{
		Store:      s.cfg.Store.Location().String(),
		WholeStore: req.WholeStore,
		Topics:     len(req.Topics),
		Unknown:    []Finding{},
	}}
	r.progress.NewerThanMs = req.NewerThan.Milliseconds()
	if req.Capped {
		r.shared, r.progress.CappedAt = &s.capped, SharedCapBytesPerSecond
	}
	if req.Began != nil {
		req.Began()
	}
	ctx, cancel := context.WithCancel(s.ctx)
	r.idle = time.AfterFunc(idleTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		cancel()
		if s.runs[req.ID] == r {
			delete(s.runs, req.ID)
		}
	})
	s.runs[req.ID] = r
	s.reading[req.Capped]++
	s.done.Go(func() {
		defer close(r.ended)
		began := time.Now()
		err := r.verify(ctx)
		clears := err == nil && s.cfg.ConfirmPath(ctx) == nil
		s.broadcastResult(r.result(clears), began)
		s.cfg.Save()
		s.mu.Lock()
		s.reading[req.Capped]--
		s.mu.Unlock()
		r.update(func(p *Progress) {
			p.Ended = true
			p.Warnings = append(p.Warnings, finding.Texts(objstore.ExpirationWarnings(s.cfg.Store))...)
			if err != nil {
				p.Error = err.Error()
			}
		})
	})
	return r, nil
}

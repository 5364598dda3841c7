package mirrorcoord

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"strandline/broker/mirror"
	"strandline/internal/chans"
	"strandline/internal/finding"
	"strandline/metadata/request"
)

const (
	roundInterval     = 5 * time.Second  // topics and groups
	fullRoundInterval = 30 * time.Second // also configs, ACLs and schemas
	// minRoundGap limits how often requests for the status can start a round.
	minRoundGap  = 250 * time.Millisecond
	roundTimeout = time.Minute
	// maxLoggedProblems limits the log lines of one round.
	maxLoggedProblems = 10
)

// worker runs the rounds of one mirror. It is replaced when the mirror's settings change.
type worker struct {
	*Coordinator
	settings request.Mirror
	lifetime context.Context
	stop     context.CancelFunc
	wake     chan struct{}
	// roundTurn admits one goroutine: the worker's own, or a promotion's.
	roundTurn turn
	raises    mirror.RetentionRaises // under roundTurn
	// cleanAt is when a full round last found no problem that only a full round can find. It is under roundTurn.
	cleanAt time.Time
	// comparison is the one whose outcome no promotion has taken yet, or nil. It is under roundTurn.
	comparison *schemaComparison
	// comparisons passes a new one to the goroutine of the schemas.
	comparisons chan *schemaComparison

	mu             sync.Mutex
	last           roundSummary
	blockedSince   time.Time // zero unless the last round had a problem that blocks records
	listingNotes   []finding.Finding
	sourceTopics   map[string]mirror.SourceTopic // of the last full round that got a listing
	inventory      mirror.Inventory
	schemaProblems []finding.Finding
}

// roundSummary is what the status shows of the last round.
type roundSummary struct {
	Began, CheckedAt time.Time
	Groups           []mirror.GroupStatus
	Problems, Notes  []finding.Finding
	BlockedSeconds   float64 // see mirror.Status
}

// turn is a lock for which a goroutine can stop waiting.
type turn chan struct{}

// run calls f with the lock held, unless ctx ends first.
func (t turn) run(ctx context.Context, f func()) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		f()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Coordinator) startWorker(ctx context.Context, m request.Mirror) *worker {
	ctx, stop := context.WithCancel(ctx)
	w := &worker{
		Coordinator: c,
		settings:    m,
		lifetime:    ctx,
		stop:        stop,
		wake:        make(chan struct{}, 1),
		roundTurn:   make(turn, 1),
		raises:      mirror.RetentionRaises{},
		comparisons: make(chan *schemaComparison),
	}
	c.running.Go(func() { w.runRounds(ctx) })
	c.running.Go(func() { w.runSurveys(ctx) })
	if m.Schemas != "" {
		c.running.Go(func() { w.runSchemaRounds(ctx) })
	}
	return w
}

func (w *worker) hasSettingsOf(m request.Mirror) bool { return reflect.DeepEqual(w.settings, m) }

func (w *worker) runRounds(ctx context.Context) {
	for {
		_ = w.roundTurn.run(ctx, func() { w.runRound(ctx, time.Since(w.cleanAt) >= fullRoundInterval) })
		if !chans.Sleep(ctx, minRoundGap) {
			return
		}
		select {
		case <-w.wake:
		case <-time.After(roundInterval - minRoundGap):
		case <-ctx.Done():
			return
		}
	}
}

// runRound runs one round and publishes its summary. The caller holds roundTurn.
func (w *worker) runRound(ctx context.Context, full bool) *round {
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	r := &round{raises: w.raises, Coordinator: w.Coordinator, settings: w.settings, full: full}
	r.run(limited)
	if ctx.Err() != nil {
		return r
	}
	if r.needsFullRound { // also after a promotion's round, or the next round would drop the problem from the status
		w.cleanAt = time.Time{}
	} else if full {
		w.cleanAt = time.Now()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logNew(w.last.Problems, r.problems)
	w.last.Began, w.last.Problems = began, r.problems
	if !slices.ContainsFunc(r.problems, mirror.BlocksRecords) {
		w.blockedSince = time.Time{}
	} else if w.blockedSince.IsZero() {
		w.blockedSince = began
	}
	if r.listed != nil {
		w.listingNotes = slices.Concat(r.clusterRight.Notes(), r.patternNotes)
		w.last.CheckedAt, w.last.Groups = began, mirror.GroupStatuses(r.groups, func(string) bool { return true })
	} else {
		w.last.Groups = mirror.WithoutComparison(w.last.Groups)
	}
	if r.listed != nil && full {
		w.sourceTopics = withoutConfigs(r.listed)
	}
	if r.aclsCompared {
		w.last.Notes = r.aclNotes
	}
	return r
}

// logNew logs the problems that the previous round did not have.
func (w *worker) logNew(before, now []finding.Finding) {
	for _, f := range now[:min(len(now), maxLoggedProblems)] {
		if !slices.ContainsFunc(before, func(b finding.Finding) bool {
			return b.Code == f.Code && slices.Equal(b.Topics, f.Topics)
		}) {
			w.cfg.Logger.Warn("a mirror cannot copy everything; see `strandline mirror status`",
				"mirror", w.settings.Name, "problem", f.Text)
		}
	}
}

func (w *worker) summary() roundSummary {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.last
	if !w.blockedSince.IsZero() {
		s.BlockedSeconds = time.Since(w.blockedSince).Seconds()
	}
	s.Problems = slices.Concat(s.Problems, w.schemaProblems)
	s.Notes = slices.Concat(w.listingNotes, s.Notes)
	return s
}

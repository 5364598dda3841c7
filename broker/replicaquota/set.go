package replicaquota

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// moveLimitersMax bounds the number of reassignment rate limiters in one directionLimiters.
const moveLimitersMax = 256

// Config configures a Set. Every field must be set.
type Config struct {
	Self     cluster.BrokerID
	Static   map[string]string // the server's configuration
	Image    func() *image.Image
	Logger   *slog.Logger
	Registry prometheus.Registerer
}

// Set holds the throttles of one broker. A nil Set limits nothing.
type Set struct {
	cfg                       Config
	leader, follower, logDirs *directionLimiters

	mu      sync.Mutex
	changed chan struct{} // closed and replaced when a copy may have another limit
}

// directionLimiters holds the limiters for one kind of copying: as leader, as follower, or between log directories.
type directionLimiters struct {
	name           string
	list           string // the topic key that lists the throttled replicas; "": all are
	bytes, seconds prometheus.Counter
	limiter        ratelimit.Limiter

	// Set.mu guards rate and moves.
	rate  int64                        // the rate of limiter, in bytes per second
	moves map[int64]*ratelimit.Limiter // the limiters of reassignments, by rate
}

// New returns a Set. The broker's throttle rates take effect once Observe has read them from the metadata.
func New(cfg Config) *Set {
	counters := func(name, help string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"side"})
		cfg.Registry.MustRegister(c)
		return c
	}
	bytes := counters("strandline_replication_throttled_bytes_total",
		"Bytes of replicas copied under a throttle, by side (leader, follower or log_dirs).")
	seconds := counters("strandline_replication_throttle_seconds_total",
		"Time that copies of replicas have waited for a throttle, summed over replicas.")
	newSide := func(name, list string) *directionLimiters {
		return &directionLimiters{
			name:    name,
			list:    list,
			bytes:   bytes.WithLabelValues(name),
			seconds: seconds.WithLabelValues(name),
			rate:    config.Unlimited,
			moves:   map[int64]*ratelimit.Limiter{},
		}
	}
	return &Set{
		cfg:      cfg,
		changed:  make(chan struct{}),
		leader:   newSide("leader", config.LeaderThrottledKey),
		follower: newSide("follower", config.FollowerThrottledKey),
		logDirs:  newSide("log_dirs", ""),
	}
}

// Observe updates the throttles after a metadata change. It skips changes that affect only partitions, which are
// frequent and do not change the limit of a waiting copy.
func (s *Set) Observe(img *image.Image, d *image.Delta) {
	if len(d.Topics) == 0 || len(d.Configs) > 0 || d.Meta ||
		slices.ContainsFunc(d.Topics, func(t image.TopicChange) bool { return t.Configs }) {
		s.apply(img)
	}
}

// apply reads the broker's rates from the image, and makes waiting copies ask again.
func (s *Set) apply(img *image.Image) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rates := config.EffectiveThrottles(config.Layers{
		Broker:  img.BrokerConfig(s.cfg.Self),
		Cluster: img.BrokerConfig(cluster.NoBroker),
		Static:  s.cfg.Static,
	})
	for d, rate := range map[*directionLimiters]int64{
		s.leader:   rates.Leader,
		s.follower: rates.Follower,
		s.logDirs:  rates.LogDirs,
	} {
		switch {
		case rate == d.rate:
		case rate == config.Unlimited:
			s.cfg.Logger.Info("a throttle on the copying of replicas is removed", "side", d.name)
		default:
			s.cfg.Logger.Info("a throttle on the copying of replicas is set", "side", d.name, "bytesPerSecond", rate)
		}
		d.rate = rate
		d.limiter.SetRate(float64(rate))
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// LeaderThrottle returns the throttle for copying a partition that this broker leads to a follower.
func (s *Set) LeaderThrottle(tp cluster.TopicPartition, follower cluster.BrokerID) ReplicaThrottle {
	if s == nil {
		return ReplicaThrottle{}
	}
	return ReplicaThrottle{set: s, side: s.leader, tp: tp, to: follower}
}

// FollowerThrottle returns the throttle for copying a partition to this broker.
func (s *Set) FollowerThrottle(tp cluster.TopicPartition) ReplicaThrottle {
	if s == nil {
		return ReplicaThrottle{}
	}
	return ReplicaThrottle{set: s, side: s.follower, tp: tp, to: s.cfg.Self}
}

// LogDirMoveThrottle returns the throttle for copying a replica to another log directory.
func (s *Set) LogDirMoveThrottle() ReplicaThrottle {
	if s == nil {
		return ReplicaThrottle{}
	}
	return ReplicaThrottle{set: s, side: s.logDirs}
}

// limiterOf returns the limiter that applies to a copy, or nil. The answer holds until
// changed is closed, or the partition changes.
func (s *Set) limiterOf(c *ReplicaThrottle) (limiter *ratelimit.Limiter, changed <-chan struct{}) {
	d := c.side
	s.mu.Lock()
	changed, limited := s.changed, d.rate != config.Unlimited
	s.mu.Unlock()
	if d.list == "" && limited {
		return &d.limiter, changed
	}
	img := s.cfg.Image()
	t, p, ok := img.Partition(c.tp)
	switch {
	case !ok || slices.Contains(p.ISR, c.to):
		return nil, changed
	case limited && config.ThrottleListContains(t.Configs[d.list], c.tp.Partition, int32(s.cfg.Self)):
		return &d.limiter, changed
	case slices.Contains(p.Adding, c.to):
		own, _ := img.MoveRate(c.tp)
		return s.reassignmentLimiter(d, cmp.Or(config.ReassignmentRate(t.Configs), own)), changed
	}
	return nil, changed
}

func (s *Set) reassignmentLimiter(d *directionLimiters, rate int64) *ratelimit.Limiter {
	if rate == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.moves[rate] == nil {
		if len(d.moves) >= moveLimitersMax {
			clear(d.moves)
		}
		d.moves[rate] = new(ratelimit.Limiter)
		d.moves[rate].SetRate(float64(rate))
	}
	return d.moves[rate]
}

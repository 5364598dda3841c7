package sweep

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// detailedErrorsMax is the most failing partitions whose errors name their objects, which may be locked. If more fail,
// the fault is rather one of the whole store.
const detailedErrorsMax = 2

type counters struct {
	deleted, failures           atomic.Int64
	manifests, manifestFailures atomic.Int64
	futureStamped               atomic.Int64
}

// Status is the sweeper's current state.
type Status struct {
	// LastErrors holds the error of each partition whose last sweep failed. A deleted topic's error uses partition -1.
	LastErrors map[cluster.TopicPartition]finding.Finding
	// WaitingObjects and WaitingBytes count the objects that are not live and await deletion.
	WaitingObjects, WaitingBytes int64
	DeletedTopics                int
	LastScrub                    ScrubReport
}

// Status returns the sweeper's errors, pending deletions and last scrub.
func (s *Sweeper) Status() Status {
	st := Status{
		LastErrors:    s.manifestsAwaitingClaim(),
		DeletedTopics: len(s.cfg.Catalog.DeletedTopics()),
	}
	for tp := range s.cfg.Catalog.Partitions() {
		sum, _ := s.cfg.Catalog.Summary(tp)
		st.WaitingObjects += sum.DeadCount + sum.StartedCount
		st.WaitingBytes += sum.DeadBytes
	}
	withheld := s.cfg.Ownership.MayDelete()
	s.mu.Lock()
	defer s.mu.Unlock()
	for tp, err := range s.manifestErrs {
		if !onlyWaits(err) {
			st.LastErrors[tp] = location.Describe(err).Within("write the manifest: ", "")
		}
	}
	for tp, p := range s.retries {
		switch {
		case p.lastErr == nil, onlyWaits(p.lastErr):
		case hold.Of(p.lastErr) != nil:
			st.LastErrors[tp] = location.Describe(p.lastErr)
		// The whole error names the object, which may be locked. An outage concerns no single object.
		case withheld == nil && len(s.retries) <= detailedErrorsMax && !objstore.IsRetriable(p.lastErr):
			st.LastErrors[tp] = finding.Finding{Code: location.CodeOtherError, Text: p.lastErr.Error()}
		default:
			st.LastErrors[tp] = location.Describe(p.lastErr).Within("delete unneeded objects: ", "")
		}
	}
	for _, d := range s.cfg.Catalog.DeletedTopics() {
		deletion := cluster.TopicPartition{Topic: d.Topic, Partition: -1}
		// without the claim no deletion is attempted (W7), so report why
		if _, failed := st.LastErrors[deletion]; withheld != nil && !onlyWaits(withheld) && !failed {
			st.LastErrors[deletion] = location.Describe(withheld)
		}
	}
	st.LastScrub = s.lastScrub
	return st
}

// Collectors returns the metrics for the caller to register.
func (s *Sweeper) Collectors() []prometheus.Collector {
	counter := func(name, help string, v *atomic.Int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 {
			return float64(v.Load())
		})
	}
	gauge := func(name, help string, f func(Status) int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return float64(f(s.Status()))
		})
	}
	c := &s.counts
	return []prometheus.Collector{
		counter("strandline_remote_objects_deleted_total", "Segment objects deleted from the store.", &c.deleted),
		counter(
			"strandline_remote_sweep_failures_total",
			"Rounds of retention or deletion that failed for a partition, or because the claim to the store cannot be renewed.",
			&c.failures,
		),
		counter("strandline_remote_manifests_total", "Manifests written.", &c.manifests),
		counter("strandline_remote_manifest_failures_total", "Manifests that could not be written.", &c.manifestFailures),
		counter("strandline_remote_future_timestamps_total",
			"Remote segments whose highest timestamp was in the future at a retention check.", &c.futureStamped),
		gauge("strandline_remote_waiting_objects", "Objects in the store that are not live and wait for deletion.",
			func(st Status) int64 { return st.WaitingObjects }),
		gauge("strandline_remote_waiting_bytes",
			"Bytes of the objects in the store that are not live and wait for deletion.", func(
				st Status,
			) int64 {
				return st.WaitingBytes
			}),
		gauge("strandline_remote_scrub_orphans", "Unreferenced objects at the last comparison of bucket and catalog.",
			func(st Status) int64 { return st.LastScrub.Orphans }),
		gauge("strandline_remote_scrub_missing",
			"Live segments whose object was missing at the last comparison of bucket and catalog.", func(
				st Status,
			) int64 {
				return st.LastScrub.Missing + st.LastScrub.WrongSize
			}),
	}
}

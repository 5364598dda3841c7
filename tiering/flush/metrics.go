package flush

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/archive"
)

// Collectors returns the metrics for the caller to register.
func (f *Flusher) Collectors() []prometheus.Collector {
	gauge := func(name, help string, f func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f)
	}
	return []prometheus.Collector{
		gauge(
			"strandline_remote_restore_pending",
			"1 from a start on restored disks or a forced quorum until `tier resume`, else 0.",
			func() float64 {
				if f.cfg.Image().RestoreAwaitsResume() {
					return 1
				}
				return 0
			},
		),
		gauge(
			"strandline_remote_unsaved_records",
			"Decided records of the tiered partitions led here that are not in the store, as segments or in the journal.",
			func() float64 {
				return float64(f.sumUnsaved().records)
			},
		),
		gauge("strandline_remote_unsaved_seconds",
			"Age of the oldest decided record of the tiered partitions led here that is not in the store.", func() float64 {
				return f.sumUnsaved().oldest.Seconds()
			}),
		gauge(
			"strandline_remote_overdue_seconds",
			"How far a record that is not in the store is past remote.copy.max.lag.ms, or how long writes of metadata or group offsets have failed.",
			func() float64 {
				failing, _ := f.cfg.Backup.FailingFor()
				return max(f.sumUnsaved().overdue, failing).Seconds()
			},
		),
		gauge("strandline_remote_uncovered_topics",
			"Topics to which remote.copy.max.lag.ms does not apply. It is 0 in a cluster that does not use its store.",
			func() float64 {
				img, count := f.cfg.Image(), 0.0
				if !f.cfg.Backup.StoreInUse() || f.cfg.Broker.Store.Attached {
					return 0
				}
				for t := range img.Topics() {
					if !cluster.IsCoordinatorTopic(t.Name) &&
						archive.UnboundedUploadLagReason(config.EffectiveTopic(f.configLayers(img, t))) != "" {
						count++
					}
				}
				return count
			}),
	}
}

type unsavedTotals struct {
	records         int64
	oldest, overdue time.Duration
}

func (f *Flusher) sumUnsaved() (sum unsavedTotals) {
	for r := range f.cfg.Replicas() {
		settings := r.Settings()
		if _, leading := r.Leading(); !leading || !settings.Tiered || r.CheckWritable() != nil {
			continue
		}
		s := r.Status()
		e := f.uploadableRecords(&s)
		if e.Records > 0 && archive.UnboundedUploadLagReason(settings) == "" {
			sum.overdue = max(sum.overdue, f.cfg.Now().Sub(e.Since)-settings.TierCopyMaxLag)
		}
		if e := f.lessJournaled(&s, e, s.LastStableOffset); e.Records > 0 {
			sum.records += e.Records
			sum.oldest = max(sum.oldest, f.cfg.Now().Sub(e.Since))
		}
	}
	return sum
}

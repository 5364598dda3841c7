package metrics

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/sync/singleflight"

	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// gatherTimeout is how long a scrape waits for collectors that may be waiting for a disk.
const gatherTimeout = 2 * time.Second

var diskHung = desc(
	"strandline_disk_hung",
	"1 while a call to a log or metadata directory has not returned for disk.hang.timeout.ms, else 0. A sync on a busy disk may take twelve times as long.",
	"dir",
)

// Watchdog knows which disks hang or are slow, and answers without touching them.
type Watchdog interface {
	Condition() cluster.Condition
	HungDirs() []string
	Syncs() []disk.SyncStats
}

func hungDisks(w Watchdog, dirs []string) prometheus.Collector {
	return collector{[]*prometheus.Desc{diskHung}, func(out sampleWriter) {
		hung := w.HungDirs()
		for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
			out.gauge(diskHung, float64(oneIf(slices.Contains(hung, dir))), dir)
		}
	}}
}

// WithHungDisks adds the watchdog's metrics to a node's other metrics. If gathering those blocks on a hung disk, they
// are omitted, so that the scrape still reports the hang.
func WithHungDisks(others prometheus.Gatherer, w Watchdog, dirs []string) prometheus.Gatherer {
	own := prometheus.NewRegistry()
	own.MustRegister(hungDisks(w, dirs), diskSyncs(w))
	var gathering singleflight.Group
	return prometheus.Gatherers{own, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		if w.Condition() == cluster.Healthy {
			return others.Gather()
		}
		select {
		case r := <-gathering.DoChan("", func() (any, error) { return others.Gather() }):
			families, _ := r.Val.([]*dto.MetricFamily)
			return families, r.Err
		case <-time.After(gatherTimeout):
			return nil, nil
		}
	})}
}

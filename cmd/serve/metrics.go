package serve

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"strandline/broker/api"
	"strandline/broker/replication"
	"strandline/broker/server"
	"strandline/tiering/objstore"
)

func newRegistry(version, commit string) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "strandline_build_info", Help: "Always 1. The labels give the binary's version and commit.",
		ConstLabels: prometheus.Labels{"version": version, "commit": commit},
	})
	info.Set(1)
	r.MustRegister(info)
	return r
}

var (
	diskFree     = prometheus.NewDesc("strandline_disk_free_bytes", "Free space of the file system that holds a directory, in bytes.", []string{"dir"}, nil)
	diskSize     = prometheus.NewDesc("strandline_disk_size_bytes", "Size of the file system that holds a directory, in bytes.", []string{"dir"}, nil)
	diskInodes   = prometheus.NewDesc("strandline_disk_free_inodes", "Files that the file system of a directory can still take. Absent where it reports no limit.", []string{"dir"}, nil)
	diskReserved = prometheus.NewDesc("strandline_disk_reserved_bytes", "Free space below which a log directory refuses writes: disk.reserved.bytes.", []string{"dir"}, nil)
	diskFull     = prometheus.NewDesc("strandline_disk_full", "1 while a log directory refuses writes for want of space, quota or inodes, else 0.", []string{"dir"}, nil)
	diskOffline  = prometheus.NewDesc("strandline_disk_offline", "1 if a log directory is offline after an I/O error, else 0.", []string{"dir"}, nil)

	retentionSegments = prometheus.NewDesc("strandline_retention_segments_removed_total", "Local segments removed by retention.", nil, nil)
	retentionBytes    = prometheus.NewDesc("strandline_retention_bytes_removed_total", "Bytes of local segments removed by retention.", nil, nil)
	retentionFailures = prometheus.NewDesc("strandline_retention_failures_total", "Retention passes over a partition that failed.", nil, nil)
	futureSegments    = prometheus.NewDesc("strandline_future_timestamp_segments", "Segments whose largest timestamp is in the future. Retention ages them by their last write or by the next segment.", nil, nil)
)

// fetchSessionCollectors read what the handlers keep for incremental fetches.
func (n *Node) fetchSessionCollectors() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "strandline_fetch_sessions", Help: "Open fetch sessions."},
			func() float64 { return float64(n.handler.FetchSessions().Sessions) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "strandline_fetch_session_partitions", Help: "Partitions of all fetch sessions together."},
			func() float64 { return float64(n.handler.FetchSessions().Partitions) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "strandline_fetch_sessions_evicted_total", Help: "Fetch sessions evicted to make room for new ones."},
			func() float64 { return float64(n.handler.FetchSessions().Evicted) }),
	}
}

// nodeCollector reads what the parts count for themselves.
type nodeCollector struct{ n *Node }

func (n *Node) diskCollector() prometheus.Collector { return nodeCollector{n} }

func (c nodeCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{diskFree, diskSize, diskInodes, diskReserved, diskFull, diskOffline, retentionSegments, retentionBytes, retentionFailures, futureSegments} {
		ch <- d
	}
}

func (c nodeCollector) Collect(ch chan<- prometheus.Metric) {
	b := c.n.cfg.Broker
	seen := map[string]bool{}
	for _, dir := range append([]string{b.MetadataLogDir, b.Cache.Dir}, b.LogDirs...) {
		if u, err := c.n.cfg.FS.Usage(dir); err == nil && !seen[dir] {
			ch <- prometheus.MustNewConstMetric(diskFree, prometheus.GaugeValue, float64(u.FreeBytes), dir)
			ch <- prometheus.MustNewConstMetric(diskSize, prometheus.GaugeValue, float64(u.TotalBytes), dir)
			if u.TotalInodes > 0 {
				ch <- prometheus.MustNewConstMetric(diskInodes, prometheus.GaugeValue, float64(u.FreeInodes), dir)
			}
			seen[dir] = true
		}
	}
	for i, d := range c.n.replicas.DirStatuses() {
		dir, full := b.LogDirs[i], 0.0 // spelled as in the series above
		if d.Full != "" {
			full = 1
		}
		ch <- prometheus.MustNewConstMetric(diskFull, prometheus.GaugeValue, full, dir)
		ch <- prometheus.MustNewConstMetric(diskOffline, prometheus.GaugeValue, float64(oneIf(d.Offline != nil)), dir)
		ch <- prometheus.MustNewConstMetric(diskReserved, prometheus.GaugeValue, float64(b.DiskReservedBytes), dir)
	}
	s := c.n.replicas.Stats()
	ch <- prometheus.MustNewConstMetric(retentionSegments, prometheus.CounterValue, float64(s.SegmentsRemoved))
	ch <- prometheus.MustNewConstMetric(retentionBytes, prometheus.CounterValue, float64(s.BytesRemoved))
	ch <- prometheus.MustNewConstMetric(retentionFailures, prometheus.CounterValue, float64(s.RetentionFailures))
	ch <- prometheus.MustNewConstMetric(futureSegments, prometheus.GaugeValue, float64(s.FutureStamped))
}

type metricDesc struct{ name, labels, help string }

var descPattern = regexp.MustCompile(`fqName: "([^"]*)", help: "((?:[^"\\]|\\.)*)",(?: unit: "[^"]*",)? constLabels: \{([^}]*)\}, variableLabels: \{([^}]*)\}`)

var constLabel = regexp.MustCompile(`([a-zA-Z_]+)="`)

// collectorRecorder is a registerer that only remembers.
type collectorRecorder struct{ collectors []prometheus.Collector }

func (r *collectorRecorder) Register(c prometheus.Collector) error {
	r.collectors = append(r.collectors, c)
	return nil
}

func (r *collectorRecorder) MustRegister(cs ...prometheus.Collector) {
	r.collectors = append(r.collectors, cs...)
}
func (r *collectorRecorder) Unregister(prometheus.Collector) bool { return false }

// describeMetrics lists every metric of ours without starting anything.
func describeMetrics() ([]metricDesc, error) {
	r := &collectorRecorder{}
	server.NewMetrics(r)
	objstore.NewMetrics(r)
	replication.DescribeMetrics(r)
	api.NewConversions(r)
	api.NewErrorCounts(r)
	r.MustRegister((&Node{}).fetchSessionCollectors()...)
	r.MustRegister(nodeCollector{}, viewsCollector{}, compactionCollector{}, isrCollector{}, groupsCollector{}, lagCollector{}, prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "strandline_build_info", Help: "Always 1. The labels give the binary's version and commit.", ConstLabels: prometheus.Labels{"version": "", "commit": ""},
	}))
	api.NewRefusals(r)
	r.MustRegister(newHungGauge())
	r.MustRegister(&topicCollector{}, heldCollector{}, txnCoordinatorCollector{}, partitionCollector{}, costCollector{}, clusterCollector{})
	r.MustRegister(tierCollectors()...)
	var list []metricDesc
	for _, c := range r.collectors {
		ch := make(chan *prometheus.Desc, 64)
		go func() { c.Describe(ch); close(ch) }()
		for d := range ch {
			m := descPattern.FindStringSubmatch(d.String())
			if m == nil {
				return nil, fmt.Errorf("cannot read the description %s", d)
			}
			var labels []string
			for _, l := range constLabel.FindAllStringSubmatch(m[3], -1) {
				labels = append(labels, l[1])
			}
			if m[4] != "" {
				labels = append(labels, strings.Split(m[4], ",")...)
			}
			one := metricDesc{name: m[1], labels: strings.Join(labels, ", "), help: m[2]}
			if !slices.Contains(list, one) { // each value of a constant label has its own
				list = append(list, one)
			}
		}
	}
	return list, nil
}

package metrics

import "github.com/prometheus/client_golang/prometheus"

// collector calls collect at each scrape. Creating one reads nothing, so ReferenceMarkdown can
// list the metrics without running components.
type collector struct {
	descs   []*prometheus.Desc
	collect func(sampleWriter)
}

func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		ch <- d
	}
}

func (c collector) Collect(ch chan<- prometheus.Metric) { c.collect(ch) }

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// sampleWriter receives the metric values of one scrape.
type sampleWriter chan<- prometheus.Metric

func (s sampleWriter) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func (s sampleWriter) counter(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, labels...)
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

func countWhere[T any](list []T, matches func(T) bool) (n int) {
	for _, v := range list {
		n += oneIf(matches(v))
	}
	return n
}

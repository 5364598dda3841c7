package api

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
)

// ErrorCounts counts the error codes in responses. Nil counts nothing.
type ErrorCounts struct {
	total *prometheus.CounterVec
}

// NewErrorCounts makes the collector and registers it.
func NewErrorCounts(reg prometheus.Registerer) *ErrorCounts {
	c := &ErrorCounts{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_request_errors_total",
			Help: "Errors answered to clients, by API and Kafka's error name. Each failed partition, topic or group of a request counts once, also with acks=0, unless the write is relayed to the leader and stored.",
		}, []string{"api", "error"}),
	}
	reg.MustRegister(c.total)
	return c
}

// add counts one code, unless it is codeNone.
func (c *ErrorCounts) add(apiKey, code int16) {
	if c == nil || code == codeNone {
		return
	}
	if api, ok := Lookup(apiKey); ok {
		c.total.WithLabelValues(api.Name, kerr.TypedErrorForCode(code).Message).Inc()
	}
}

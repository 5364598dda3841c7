package status

import (
	"context"
	"sync"
	"time"
	"weak"

	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// The shortest and the longest time over which a broker measures traffic. The shortest is well above a second, so that
// it cannot fall between the requests of a client that sends one each second.
const (
	trafficWindowMin = 1500 * time.Millisecond
	trafficWindowMax = 30 * time.Second
)

var trafficCall = brokerCall[map[string]report.Rate]{"status.traffic", (*Reporter).localTraffic}

// trafficCount is a sample of one replica's bytes-in and bytes-out counters.
type trafficCount struct {
	topic   cluster.TopicID
	in, out int64
}

// trafficCounts is a sample of the byte counters of all replicas. A reopened replica has a new key.
type trafficCounts map[weak.Pointer[partition.Partition]]trafficCount

// trafficMeter computes per-topic byte rates from the replicas' counters. It samples the counters only when measure is
// called.
type trafficMeter struct {
	mu     sync.Mutex
	at     time.Time // when counts was sampled
	counts trafficCounts
	rates  map[string]report.Rate // by topic id; replaced as a whole, never modified
}

// measure returns the rates since the previous reading. If that is too old, it takes
// two readings and waits between them.
func (m *trafficMeter) measure(read func() trafficCounts) map[string]report.Rate {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch age := time.Since(m.at); {
	case age < trafficWindowMin:
		return m.rates
	case age > trafficWindowMax:
		m.at, m.counts = time.Now(), read()
		time.Sleep(trafficWindowMin)
	}
	now := time.Now()
	counts := read()
	rates := map[string]report.Rate{}
	seconds := now.Sub(m.at).Seconds()
	for replica, c := range counts {
		if before := m.counts[replica]; c.in != before.in || c.out != before.out {
			id := c.topic.String()
			rates[id] = rates[id].Plus(report.Rate{
				In:  float64(c.in-before.in) / seconds,
				Out: float64(c.out-before.out) / seconds,
			})
		}
	}
	m.at = now
	m.counts = counts
	m.rates = rates
	return rates
}

func (r *Reporter) localTraffic(cluster.TopicID) map[string]report.Rate {
	return r.traffic.measure(func() trafficCounts {
		counts := trafficCounts{}
		for p := range r.Replicas.All() {
			counts[weak.Make(p)] = trafficCount{p.TopicPartition().Topic, p.Traffic().In.Load(), p.Traffic().Out.Load()}
		}
		return counts
	})
}

// Traffic sums the rates of the topics that the caller may see.
func (r *Reporter) Traffic(ctx context.Context, q Query) (report.Traffic, error) {
	answers, unanswered := trafficCall.gather(ctx, r, q)
	all := report.Traffic{
		Brokers:    map[cluster.BrokerID]report.Rate{},
		Topics:     map[string]report.Rate{},
		Unanswered: unanswered,
	}
	shown := map[string]bool{}
	for t := range q.img.Topics() {
		shown[t.ID.String()] = q.includesTopic(t)
	}
	for broker, topics := range answers {
		var sum report.Rate
		for id, rate := range topics {
			if shown[id] {
				sum, all.Topics[id] = sum.Plus(rate), all.Topics[id].Plus(rate)
			}
		}
		all.Brokers[broker], all.Total = sum, all.Total.Plus(sum)
	}
	return all, nil
}

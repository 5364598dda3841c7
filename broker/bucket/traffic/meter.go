package traffic

import (
	"maps"
	"sync"
	"sync/atomic"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// Cause is the kind of operation that caused network traffic.
type Cause uint8

// The causes of traffic. The numeric values of Cause and Locality are sent between brokers, so they must not change.
const (
	Produce     Cause = iota // from a producer to a broker
	Consume                  // from a broker to a consumer
	Replication              // from a leader to a follower
	Forward                  // from the broker that received a bucket topic's records to the leader
	// produced bytes that would bypass the store under write.path=bucket; always SameZone, so never billed
	Untuned
	causeCount
)

// String returns the cause's name, or "" for a value that only a newer release knows.
func (c Cause) String() string {
	return [...]string{"produce", "consume", "replication", "forward", "untuned", ""}[min(c, causeCount)]
}

// Locality says whether the other end of a transfer is in this broker's zone.
type Locality uint8

// The localities. SameZone and UnknownZone apply only to client traffic, not to traffic between brokers.
const (
	CrossZone   Locality = iota // in another zone
	UnknownZone                 // a client without a zone
	SameZone                    // in this broker's zone
	localityCount
)

// Flow identifies one of a Meter's byte counters.
type Flow struct {
	Topic cluster.TopicID `json:"topic"`
	Cause Cause           `json:"cause"`
	Reach Locality        `json:"reach"`
}

type counters [causeCount][localityCount]atomic.Int64

// Meter counts one broker's bytes. It is safe for concurrent use. A nil Meter counts nothing.
type Meter struct {
	zone   string
	image  func() *image.Image
	topics sync.Map // cluster.TopicID to *counters
	// clients counts the clients without a zone, and heldBack those whose writes bypass the store.
	clients, heldBack clientTable

	reading sync.Mutex
	deleted map[Flow]float64 // the flows of deleted topics
}

// New returns the meter of a broker in a zone, or nil without a zone.
func New(zone string, currentImage func() *image.Image) *Meter {
	if zone == "" {
		return nil
	}
	return &Meter{zone: zone, image: currentImage, deleted: map[Flow]float64{}}
}

// CountSentToBroker counts bytes that this broker sends to another, if that one is in another zone.
func (m *Meter) CountSentToBroker(cause Cause, topic cluster.TopicID, to cluster.BrokerID, bytes int) {
	if m == nil || bytes <= 0 {
		return
	}
	if b, ok := m.image().Broker(to); ok && b.Rack != "" && b.Rack != m.zone {
		m.add(Flow{topic, cause, CrossZone}, bytes)
	}
}

// CountPredictedStoreBypass counts produced bytes that would bypass the store if their topic had write.path=bucket.
func (m *Meter) CountPredictedStoreBypass(topic cluster.TopicID, bytes int) {
	m.add(Flow{topic, Untuned, SameZone}, bytes)
}

func (m *Meter) add(f Flow, bytes int) {
	c, ok := m.topics.Load(f.Topic)
	if !ok {
		c, _ = m.topics.LoadOrStore(f.Topic, new(counters))
	}
	c.(*counters)[f.Cause][f.Reach].Add(int64(bytes))
}

// Flows returns the non-zero byte counts since startup. The counts of deleted topics are merged under the zero topic
// id, so that totals never decrease.
func (m *Meter) Flows() map[Flow]float64 {
	flows := map[Flow]float64{}
	if m == nil {
		return flows
	}
	m.reading.Lock()
	defer m.reading.Unlock()
	m.topics.Range(func(key, value any) bool {
		topic := key.(cluster.TopicID)
		c := value.(*counters)
		sums := flows
		if _, ok := m.image().TopicByID(topic); !ok {
			m.topics.Delete(key)
			topic, sums = cluster.TopicID{}, m.deleted
		}
		for cause := range causeCount {
			for reach := range localityCount {
				if bytes := c[cause][reach].Load(); bytes > 0 {
					sums[Flow{topic, cause, reach}] += float64(bytes)
				}
			}
		}
		return true
	})
	maps.Copy(flows, m.deleted)
	return flows
}

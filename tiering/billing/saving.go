package billing

import (
	"slices"
	"time"

	"strandline/broker/bucket/traffic"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// bundleReferenceToBatchSizeRatio is the size of a bundle reference divided by that of a 16 KiB batch.
const bundleReferenceToBatchSizeRatio = 0.01

// The reasons why a topic would write no bundle.
const (
	OneZone      = "oneZone"      // no partition has replicas in two zones
	SmallBundles = "smallBundles" // the bundles would stay below bucket.write.min.bytes
)

// Saving estimates the monthly saving from switching topics to write.path=bucket. It assumes steady traffic, spread
// evenly over each topic's brokers. Traffic of clients with an unknown zone is assumed to cost the same as before.
type Saving struct {
	// DollarsPerMonth is TrafficDollars less StoreDollars. It is negative for a loss.
	DollarsPerMonth float64 `json:"dollarsPerMonth"`
	TrafficDollars  float64 `json:"trafficDollars"`
	StoreDollars    float64 `json:"storeDollars"`
	// AvoidedBytes would no longer cross zones.
	AvoidedBytes float64 `json:"avoidedBytes"`
	// Store is the additional object store usage that the switch would cause.
	Store Amounts `json:"store"`
	// UntunedShare is the share of the produced bytes that would bypass bundles, and save nothing.
	UntunedShare float64 `json:"untunedShare,omitempty"`
	// Tuned is the topic's saving if no producer bypassed bundles. It is nil if UntunedShare is 0.
	Tuned *Saving `json:"tuned,omitempty"`
	// NoBundles is the reason why no bundles would be written (OneZone or SmallBundles), or "" if some would be.
	NoBundles string `json:"noBundles,omitempty"`
}

func (s *Saving) reprice(prices config.Prices) {
	s.TrafficDollars, s.StoreDollars = dollars(Zone, s.AvoidedBytes, prices), 0
	for _, item := range Items() {
		s.StoreDollars += dollars(item, s.Store[item], prices)
	}
	s.DollarsPerMonth = s.TrafficDollars - s.StoreDollars
	if s.Tuned != nil {
		s.Tuned.reprice(prices)
	}
}

// topicTraffic describes an ordinary topic. Its amounts are bytes a month.
type topicTraffic struct {
	brokers  []cluster.BrokerID // brokers with replicas; empty if no partition spans two zones
	produced float64            // produced bytes, not counting untuned
	untuned  float64            // bytes from producers that would bypass bundles
	bundled  float64            // cross-zone bytes that bundles would avoid
	steered  float64            // cross-zone bytes that consumers would read in their own zone instead
}

// savingEstimator estimates what switching topics to write.path=bucket would save in a cluster.
type savingEstimator struct {
	bucket   config.Bucket
	racks    map[cluster.BrokerID]string
	zones    int
	received map[cluster.BrokerID]float64 // bytes a month of the present bucket topics
}

func newSavingEstimator(img *image.Image, bucket config.Bucket) savingEstimator {
	p := savingEstimator{bucket: bucket, racks: map[cluster.BrokerID]string{}, received: map[cluster.BrokerID]float64{}}
	var all []cluster.BrokerID
	for _, b := range img.Brokers() {
		p.racks[b.ID], all = b.Rack, append(all, b.ID)
	}
	p.zones = p.countZones(all)
	return p
}

func (e savingEstimator) countZones(brokers []cluster.BrokerID) int {
	var zones []string
	for _, id := range brokers {
		if rack := e.racks[id]; rack != "" && !slices.Contains(zones, rack) {
			zones = append(zones, rack)
		}
	}
	return len(zones)
}

func (e savingEstimator) trafficOf(t *image.Topic, flows []FlowBytes) (l topicTraffic) {
	near := 0.0 // the share of clients outside the leader's zone that have a replica in theirs
	for _, partition := range t.Partitions {
		if zones := e.countZones(partition.Replicas); zones > 1 {
			near += float64(zones-1) / float64(e.zones-1) / float64(len(t.Partitions))
			l.brokers = append(l.brokers, partition.Replicas...)
		}
	}
	slices.Sort(l.brokers)
	l.brokers = slices.Compact(l.brokers)
	for _, f := range flows {
		if f.Cause == traffic.Produce {
			l.produced += f.PerMonth
		}
		switch {
		case f.Cause == traffic.Untuned && e.bucket.Adaptive:
			l.untuned += f.PerMonth
		case f.Reach != traffic.CrossZone:
		case f.Cause == traffic.Consume:
			l.steered += near * f.PerMonth
		case f.Cause == traffic.Produce:
			l.bundled += near * f.PerMonth
		default:
			l.bundled += f.PerMonth
		}
	}
	if l.untuned = min(l.untuned, l.produced); l.untuned > 0 {
		l.bundled *= 1 - l.untuned/l.produced
		l.produced -= l.untuned
	}
	return l
}

// bundlesPerMonth returns how many bundles a broker writes for the given monthly bytes.
func (e savingEstimator) bundlesPerMonth(bytes float64) float64 {
	n := max(month.Seconds()/max(e.bucket.Linger, time.Millisecond).Seconds(), bytes/float64(e.bucket.MaxBytes))
	if bytes == 0 || bytes/n < float64(e.bucket.MinBytes) {
		return 0
	}
	return n
}

// saving estimates the effect of switching all these topics at once. A broker's topics share its bundles.
func (e savingEstimator) saving(loads ...topicTraffic) *Saving {
	added, readers := map[cluster.BrokerID]float64{}, map[cluster.BrokerID]int{}
	for _, l := range loads {
		for _, id := range l.brokers {
			added[id] += l.produced / float64(len(l.brokers))
			readers[id] = max(readers[id], len(l.brokers)-1)
		}
	}
	s := &Saving{Store: Amounts{}, NoBundles: OneZone}
	if len(added) > 0 {
		s.NoBundles = SmallBundles
	}
	for id, bytes := range added {
		more := e.bundlesPerMonth(e.received[id]+bytes) - e.bundlesPerMonth(e.received[id])
		s.Store[Put] += more
		s.Store[Get] += more * float64(readers[id])
	}
	var untuned, all float64
	for _, l := range loads {
		untuned, all = untuned+l.untuned, all+l.untuned+l.produced
		s.AvoidedBytes += l.steered
		for _, id := range l.brokers {
			if e.bundlesPerMonth(e.received[id]+added[id]) > 0 {
				s.NoBundles = ""
				s.AvoidedBytes += (1 - bundleReferenceToBatchSizeRatio) * l.bundled / float64(len(l.brokers))
				s.Store[Download] += l.bundled / float64(len(l.brokers))
			}
		}
	}
	s.UntunedShare = untuned / max(all, 1)
	return s
}

package status

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const (
	// lagAgesMethod takes Positions, and returns an age in milliseconds or unknownAge for each.
	lagAgesMethod = "status.lag_ages"
	unknownAge    = -1
	// concurrentRecordSearches is low because a search in a compacted log may decompress a batch.
	concurrentRecordSearches = 4
	// trailingMarkersMax is how many of the last offsets that only the tier has are suspected to be markers. The
	// catalog cannot tell, and a group that has read an idle topic stands before one marker for each of its last
	// producers.
	trailingMarkersMax = 16
)

// Position is an offset in a partition.
type Position struct {
	Partition cluster.TopicPartition `json:"partition"`
	Offset    cluster.Offset         `json:"offset"`
}

// LagAges returns the age of the first record at or after each position, or 0 if only markers follow. It omits the
// unknown ones. A local record counts as old as the newest one of its batch.
// It makes one call to each leader, which reads nothing from the store.
func (r *Reporter) LagAges(img *image.Image, positions []Position) map[Position]time.Duration {
	byLeader := map[cluster.BrokerID][]Position{}
	for _, at := range positions {
		if _, p, ok := img.Partition(at.Partition); ok && p.Leader != cluster.NoBroker {
			byLeader[p.Leader] = append(byLeader[p.Leader], at)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), watermarksTimeout)
	defer cancel()
	var mu sync.Mutex
	ages := map[Position]time.Duration{}
	peer.AskAll(maps.All(byLeader), func(leader cluster.BrokerID, asked []Position) {
		answers, err := askAnyNode(ctx, r, img, leader, lagAgesMethod, r.serveLagAges, asked)
		if err != nil || len(answers) != len(asked) {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for i, ms := range answers {
			if ms != unknownAge {
				ages[asked[i]] = time.Duration(ms) * time.Millisecond
			}
		}
	})
	return ages
}

func (r *Reporter) serveLagAges(ctx context.Context, _ peer.Identity, asked []Position) ([]int64, error) {
	if !r.Serving() || r.Replicas == nil {
		return nil, errNotServing
	}
	ctx, cancel := context.WithTimeout(ctx, timestampsTimeout)
	defer cancel()
	var searching errgroup.Group
	searching.SetLimit(concurrentRecordSearches)
	ages := make([]int64, len(asked))
	for i, at := range asked {
		ages[i] = unknownAge
		if p, err := r.Replicas.Get(at.Partition); err == nil {
			searching.Go(func() error {
				ages[i] = r.lagAgeMs(ctx, p, at)
				return nil
			})
		}
	}
	return ages, searching.Wait()
}

// searchableLog is the part of partition.Partition that lagAgeMs uses.
type searchableLog interface {
	LogState() partition.LogState
	FindFirstRecord(from cluster.Offset) (partition.FirstRecord, error)
}

// positionInEpoch names one record for good: in another leader epoch, its offset may have been used again.
type positionInEpoch struct {
	Position
	epoch cluster.LeaderEpoch
}

// recordSearches remembers the record that follows a position, or how far only markers do.
type recordSearches = recentCache[positionInEpoch, partition.FirstRecord]

// lagAgeMs answers for one position. Once ctx has ended, it uses only the cache.
func (r *Reporter) lagAgeMs(ctx context.Context, log searchableLog, at Position) int64 {
	state := log.LogState()
	if !state.Leading || at.Offset > state.LogEndOffset { // a group beyond the end is not caught up
		return unknownAge
	}
	at.Offset = max(at.Offset, state.LogStartOffset)
	if at.Offset >= state.HighWatermark {
		return 0
	}
	key := positionInEpoch{at, state.LeaderEpoch}
	first, _ := r.searches.get(key)
	if !first.Found && first.Offset < state.HighWatermark && ctx.Err() == nil {
		var err error
		if first, err = log.FindFirstRecord(max(at.Offset, first.Offset)); err != nil {
			return unknownAge
		}
		if first.Offset < first.TierEnd {
			first.Timestamp, first.Found = r.catalogTimestamp(at.Partition, first.Offset, first.TierEnd)
		}
	}
	r.searches.put(key, first)
	switch {
	case first.Found && first.Timestamp >= 0:
		return max(r.Now().UnixMilli()-first.Timestamp, 1) // a producer's clock may be ahead
	case !first.Found && first.Offset >= state.HighWatermark:
		return 0
	}
	return unknownAge
}

// catalogTimestamp dates the first record in [from, end) by the oldest one of its object.
func (r *Reporter) catalogTimestamp(tp cluster.TopicPartition, from, end cluster.Offset) (ms int64, known bool) {
	if end-from <= trailingMarkersMax && mayHoldMarkers(r.Meta.Image(), tp.Topic) {
		return 0, false
	}
	s, found, err := r.Meta.Catalog().FindTimestamp(tp, 0, from)
	return s.Object.MinTimestamp, err == nil && found && s.Base < end
}

// mayHoldMarkers reports whether this cluster has had transactions, or the topic follows another cluster.
func mayHoldMarkers(img *image.Image, id cluster.TopicID) bool {
	_, transactions := img.Topic(cluster.TransactionsTopic)
	topic, exists := img.TopicByID(id)
	return transactions || !exists || topic.ReadOnly()
}

package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
)

func soleReplicaOn(id cluster.BrokerID) image.Partition {
	return image.Partition{Leader: id, Replicas: ids{id}, ISR: ids{id}, MinISR: 1}
}

func TestLagAgesOmitWhatNoLeaderKnows(t *testing.T) {
	bubble(t, func(k *kit) {
		known := k.topic("known", soleReplicaOn(1))
		older := k.topic("on-an-older-release", soleReplicaOn(2))
		offline := k.topic("offline", leaderless(3))
		k.answer(1, lagAgesMethod, []int64{2000, unknownAge, 0})
		ages := k.r.LagAges(k.Image(), []Position{{known, 1}, {older, 1}, {known, 2}, {offline, 1}, {known, 3}})
		require.Equal(k, map[Position]time.Duration{{known, 1}: 2 * time.Second, {known, 3}: 0}, ages)
	})
}

// searchedLog gives every search one result, and notes where it began.
type searchedLog struct {
	state    partition.LogState
	result   partition.FirstRecord
	searches []cluster.Offset
}

func (l *searchedLog) LogState() partition.LogState { return l.state }

func (l *searchedLog) FindFirstRecord(from cluster.Offset) (partition.FirstRecord, error) {
	l.searches = append(l.searches, from)
	return l.result, nil
}

func TestALeaderSearchesEachOffsetOnce(t *testing.T) {
	bubble(t, func(k *kit) {
		log := &searchedLog{state: partition.LogState{Leading: true, HighWatermark: 10, LogEndOffset: 20}}
		check := func(want int64, searches ...cluster.Offset) {
			k.Helper()
			log.searches = nil
			for range 2 {
				require.Equal(k, want, k.r.lagAgeMs(k.Context(), log, Position{Offset: 10}))
			}
			require.Equal(k, searches, log.searches)
		}
		check(0)
		require.EqualValues(k, unknownAge, k.r.lagAgeMs(k.Context(), log, Position{Offset: 21}), "beyond the end")
		log.state.HighWatermark = 12
		log.result = partition.FirstRecord{Offset: 12} // two markers
		check(0, 10)
		log.state.HighWatermark = 20
		log.result = partition.FirstRecord{Offset: 12, Found: true, Timestamp: time.Now().UnixMilli() - 500}
		check(500, 12)
		log.state.LeaderEpoch++
		log.result.Timestamp += 9000
		check(1, 10)
		log.state.LogStartOffset = 15
		log.result.Timestamp = -1
		check(unknownAge, 15)
		log.state = partition.LogState{}
		check(unknownAge)
	})
}

// hourOldCatalog has one object, whose oldest record is an hour old.
type hourOldCatalog struct{ testCatalog }

func (hourOldCatalog) FindTimestamp(
	cluster.TopicPartition,
	int64,
	cluster.Offset,
) (s catalog.Segment, _ bool, _ error) {
	s.Object.MinTimestamp = time.Now().Add(-time.Hour).UnixMilli()
	return s, true, nil
}

func TestTheCatalogDatesOldOffsetsUnlessTheyMayBeMarkers(t *testing.T) {
	bubble(t, func(k *kit) {
		k.meta.catalog = hourOldCatalog{}
		tp := k.topic("t", soleReplicaOn(1))
		age := func(from cluster.Offset) int64 {
			log := &searchedLog{
				state:  partition.LogState{Leading: true, HighWatermark: 50, LogEndOffset: 50},
				result: partition.FirstRecord{Offset: from, TierEnd: 50},
			}
			return k.r.lagAgeMs(k.Context(), log, Position{tp, from})
		}
		require.Equal(k, time.Hour.Milliseconds(), age(48))
		k.topic(cluster.TransactionsTopic, soleReplicaOn(1))
		require.Equal(k, time.Hour.Milliseconds(), age(10))
		require.EqualValues(k, unknownAge, age(49))
	})
}

func TestARecentCacheKeepsWhatIsPutAgain(t *testing.T) {
	var c recentCache[int, bool]
	c.put(-1, true)
	for i := range 3 * recentCacheEntries {
		c.put(i, true)
		if i%1000 == 0 {
			kept, _ := c.get(-1)
			require.True(t, kept)
			c.put(-1, true)
		}
	}
	_, kept := c.get(0)
	require.False(t, kept)
}

package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

func TestNextHighWatermark(t *testing.T) {
	inSync := func(end cluster.Offset) follower { return follower{inSync: true, hasFetched: true, end: end} }
	proposed := follower{proposed: true, hasFetched: true, end: 14}
	outside := follower{hasFetched: true, end: 12}
	for _, c := range []struct {
		name      string
		state     commitState
		followers []follower
		want      cluster.Offset
	}{
		{"a leader alone", commitState{leading: true}, nil, 20},
		{"the slowest member", commitState{leading: true}, []follower{inSync(18), inSync(16)}, 16},
		{"a proposed member", commitState{leading: true}, []follower{inSync(18), proposed}, 14},
		{"a follower outside the ISR", commitState{leading: true}, []follower{inSync(18), outside}, 18},
		{"a member that has not fetched", commitState{leading: true}, []follower{{inSync: true, end: 18}}, 10},
		{"a member below the high watermark", commitState{leading: true}, []follower{inSync(5)}, 10},
		{"below min ISR", commitState{leading: true, belowMinISR: true}, []follower{inSync(18)}, 10},
		{"the leader's sync is behind", commitState{leading: true, onlySynced: true, flushed: 15}, nil, 15},
		{"a sync is ahead of the known end", commitState{leading: true, onlySynced: true, flushed: 25}, nil, 20},
		{"a former leader's mark", commitState{leading: true, leaderMark: 20}, []follower{inSync(16)}, 16},
		{"a follower", commitState{leaderMark: 17}, nil, 17},
		{"a follower of a new leader", commitState{leaderMark: 5}, nil, 10},
		{"an attached leader", commitState{attached: true, leading: true, belowMinISR: true}, []follower{inSync(5)}, 20},
		{"an attached follower ahead of its leader", commitState{attached: true, leaderMark: 17}, nil, 17},
		{"an attached follower behind its leader", commitState{attached: true, leaderMark: 30}, nil, 20},
	} {
		s := c.state
		s.highWatermark = 10
		s.end = 20
		mark, stable := s.nextWatermarks(&isrTracker{followers: c.followers}, &producerstate.UnstableTxns{})
		require.Equal(t, c.want, mark, c.name)
		require.Equal(t, c.want, stable, c.name)
	}
}

func TestNextLastStableOffset(t *testing.T) {
	for _, c := range []struct {
		name           string
		state          commitState
		openFrom, want cluster.Offset
	}{
		{"an open transaction", commitState{}, 7, 7},
		{"one above the high watermark", commitState{}, 15, 10},
		{"one whose first records are deleted", commitState{start: 8}, 7, 8},
		{"a log start above the high watermark", commitState{start: 12}, 7, 10},
		{"it never falls", commitState{lastStable: 9}, 7, 9},
		{"during a truncation", commitState{lastStable: 2, cutting: true}, 7, 2},
	} {
		s := c.state
		s.leaderMark = 10
		s.end = 20
		txns := producerstate.UnstableTxns{Open: 1, Oldest: producerstate.OpenTxn{First: c.openFrom}}
		mark, stable := s.nextWatermarks(&isrTracker{}, &txns)
		require.EqualValues(t, 10, mark, c.name)
		require.Equal(t, c.want, stable, c.name)
	}
}

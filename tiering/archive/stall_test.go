package archive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
)

func TestDecidedPartOfASegment(t *testing.T) {
	for name, change := range map[string]func(*uploadState, *partition.Status){
		"":                 func(*uploadState, *partition.Status) {},
		"not urgent":       func(s *uploadState, _ *partition.Status) { s.urgentBelow = 0 },
		"too early":        func(s *uploadState, _ *partition.Status) { s.now = s.now.Add(-time.Millisecond) },
		"already uploaded": func(s *uploadState, _ *partition.Status) { s.summary.RemoteEnd = 6 },
		"still growing":    func(_ *uploadState, st *partition.Status) { st.LastStableOffset++ },
		"deleted":          func(_ *uploadState, st *partition.Status) { st.LogStartOffset = 6 },
		"not flushed":      func(_ *uploadState, st *partition.Status) { st.FlushedOffset = 5 },
		"another epoch":    func(_ *uploadState, st *partition.Status) { st.LeaderEpoch++ },
		"not sealed":       func(_ *uploadState, st *partition.Status) { st.Segments[0].Sealed = false },
		"a later segment":  func(_ *uploadState, st *partition.Status) { st.Segments[0].Base = 1 },
		"a whole segment":  func(_ *uploadState, st *partition.Status) { st.Segments[0].Next = 6 },
		"an import":        func(s *uploadState, _ *partition.Status) { s.summary.ImportEnd = 10 },
	} {
		var w stallDetector
		s := uploadState{now: time.Unix(1, 0), urgentBelow: 10}
		st := partition.Status{
			LastStableOffset: 6,
			FlushedOffset:    10,
			Segments:         []locallog.SegmentInfo{{Next: 10, Sealed: true}, {Base: 10, Next: 10}},
		}
		require.Empty(t, w.stablePrefixIfStalled(s, st))
		s.now = s.now.Add(stableOffsetStallTimeout)
		change(&s, &st)
		if name == "" {
			require.Equal(t, []locallog.SegmentInfo{{Next: 6, Sealed: true}}, w.stablePrefixIfStalled(s, st))
		} else {
			require.Empty(t, w.stablePrefixIfStalled(s, st), name)
		}
	}
}

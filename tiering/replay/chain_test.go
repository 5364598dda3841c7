package replay

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/journalobject"
)

// epochLog has the leader epoch of each record.
type epochLog []cluster.LeaderEpoch

// drawHistories lets leaders continue any earlier log from any offset. It returns their logs and their pieces.
func drawHistories(rng *rand.Rand, lossy bool) (logs []epochLog, pieces []span) {
	logs = []epochLog{nil}
	for epoch := range cluster.LeaderEpoch(1 + rng.IntN(5)) {
		old := logs[rng.IntN(len(logs))]
		log := slices.Concat(old[:rng.IntN(len(old)+1)], slices.Repeat(epochLog{epoch}, 1+rng.IntN(8)))
		logs = append(logs, log)
		at := 0
		for _, p := range pieces { // a new leader continues after some piece that matches its log
			if int(p.end) <= len(log) && log[p.end-1] == p.epoch && rng.IntN(4) > 0 {
				at = max(at, int(p.end))
			}
		}
		for end := at; at < len(log); at = end {
			for end++; end < len(log) && log[end] == log[at] && rng.IntN(3) > 0; {
				end++
			}
			p := span{log[at], cluster.NoLeaderEpoch, cluster.Offset(at), cluster.Offset(end)}
			if at > 0 {
				p.epochBefore = log[at-1]
			}
			if !lossy || rng.IntN(5) > 0 {
				pieces = append(pieces, p)
			}
		}
	}
	return logs, pieces
}

func (l epochLog) end() logEnd {
	if len(l) == 0 {
		return logEnd{0, cluster.NoLeaderEpoch}
	}
	return logEnd{cluster.Offset(len(l)), l[len(l)-1]}
}

func (l epochLog) continued(t *testing.T, spans []span) epochLog {
	got := slices.Clone(l)
	for _, link := range chainOf(spans, l.end()) {
		if s := spans[link.index]; int(s.base) > len(got) || link.end > s.end {
			t.Fatalf("%v up to %d does not continue %v", s, link.end, got)
		}
		for len(got) < int(link.end) {
			got = append(got, spans[link.index].epoch)
		}
	}
	return got
}

func TestAChainIsOneHistory(t *testing.T) {
	for seed := range uint64(20000) {
		rng, lossy := rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
		logs, pieces := drawHistories(rng, lossy)
		newest := logs[len(logs)-1]
		segments := newest[:rng.IntN(len(newest))]
		if seed%4 >= 2 { // the brokers' clocks differ
			rng.Shuffle(len(pieces), func(i, j int) { pieces[i], pieces[j] = pieces[j], pieces[i] })
		}
		got := segments.continued(t, pieces)
		isPrefix := func(log epochLog) bool { return len(got) <= len(log) && slices.Equal(got, log[:len(got)]) }
		if !slices.ContainsFunc(logs, isPrefix) || (!lossy && !slices.Equal(got, newest)) {
			t.Fatalf("seed %d: got %v of %v", seed, got, logs)
		}

		// A plan, which merges the pieces, must promise what the rebuild does.
		var tail Tail
		for _, p := range pieces {
			if p.mayFollow(segments.end()) {
				tail.add(journalobject.Name{},
					journalobject.Entry{Epoch: p.epoch, EpochBefore: p.epochBefore, Base: p.base, End: p.end})
			}
		}
		if planned := segments.continued(t, tail.spans); !slices.Equal(planned, got) {
			t.Fatalf("seed %d: the plan has %v, and the rebuild %v", seed, planned, got)
		}
	}
}

func TestAPieceThatBeganAtTheLogStartFollowsAnyEarlierEpoch(t *testing.T) {
	log := logEnd{10, 2}
	require.Len(t, chainOf([]span{{3, cluster.NoLeaderEpoch, 10, 12}}, log), 1)
	require.Empty(t, chainOf([]span{{1, cluster.NoLeaderEpoch, 10, 12}}, log))
	require.Empty(t, chainOf([]span{{3, cluster.NoLeaderEpoch, 9, 12}}, log))
}

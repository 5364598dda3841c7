package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	. "strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/request"
)

const historyWaitMs = 40

// history is one partition under leaders that upload, rewrite and import. Their events
// arrive late, twice or never.
type history struct {
	t       *testing.T
	rng     *rand.Rand
	ctx     Context
	table   *catalogtest.Table
	sent    []Event
	serial  int
	cleanAt map[cluster.Offset]int64 // when each clean point was recorded
	taken   map[string]int           // events that changed something, by type
}

func TestHistoriesKeepTheInvariants(t *testing.T) {
	taken := map[string]int{}
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{
				t:       t,
				rng:     rand.New(rand.NewPCG(seed, 4)),
				table:   catalogtest.NewTable(),
				cleanAt: map[cluster.Offset]int64{},
				taken:   taken,
			}
			for range 120 {
				h.ctx.NowMs += h.rng.Int64N(6)
				for _, ev := range h.next() {
					h.sent = append(h.sent, ev)
					if h.rng.IntN(8) > 0 {
						h.apply(ev)
					}
				}
			}
		})
	}
	for _, ev := range []Event{
		PublishedEvent{}, SwappedEvent{}, CleanPointEvent{}, ImportEvent{}, LogStartEvent{}, RemovedEvent{},
	} {
		require.Greater(t, taken[fmt.Sprintf("%T", ev)], 30, "%T", ev)
	}
}

func (h *history) start(base, end cluster.Offset, rewrite bool) StartedEvent {
	h.serial++
	return StartedEvent{
		LeaderEpoch: h.ctx.LeaderEpoch,
		DeadlineMs:  h.ctx.NowMs + 50,
		Rewrite:     rewrite,
		Span: request.SegmentSpan{
			ID:   id(h.serial),
			Base: base,
			End:  end,
			Key:  "k",
		},
	}
}

func (h *history) next() []Event {
	sum, epoch, live := h.table.Summary, h.ctx.LeaderEpoch, listed(h.table)
	upTo := func(n int) cluster.Offset { return cluster.Offset(h.rng.IntN(n + 1)) }
	o := object(epochs(max(sum.LastEpoch, 0), epoch))
	o.SegmentBytes = 1 + h.rng.Int64N(20)
	switch n := h.rng.IntN(24); {
	case n == 0:
		h.ctx.LeaderEpoch++
		return nil
	case n < 4 && len(h.sent) > 0:
		return []Event{h.sent[len(h.sent)-1-h.rng.IntN(min(len(h.sent), 12))]}
	case n == 4:
		at := max(sum.LogStart+upTo(12), sum.Floor*upTo(1)) // past the floor, an import is possible again
		return []Event{LogStartEvent{LeaderEpoch: epoch, Offset: at, BatchBase: at}}
	case n == 5:
		ev := RemovedEvent{LeaderEpoch: epoch}
		for _, s := range h.table.All() {
			if s.State == Replaced || s.State == Expired {
				ev.IDs = append(ev.IDs, s.ID)
			}
		}
		return []Event{ev}
	case n == 6, sum.Importing() && sum.ImportEpoch != epoch:
		end := []cluster.Offset{0, ImportEndUnknown, sum.LogStart + upTo(20), sum.LogStart + upTo(20)}[h.rng.IntN(4)]
		return []Event{ImportEvent{LeaderEpoch: epoch, Base: sum.LogStart + upTo(3)/3, End: end}}
	case n < 10:
		return []Event{CleanPointEvent{LeaderEpoch: epoch, Offset: sum.RemoteEnd - upTo(5), WaitMs: historyWaitMs}}
	case n < 15 && len(live) > 0:
		inputs := live[h.rng.IntN(len(live)):]
		inputs = inputs[:min(len(inputs), 1+h.rng.IntN(3))]
		first, last := inputs[0], inputs[len(inputs)-1]
		intent := h.start(first.Base, last.End, true)
		o.Rewritten, o.FirstEpoch, o.LastEpoch, o.MaxTimestamp = true, first.Object.FirstEpoch, last.Object.LastEpoch,
			last.Object.MaxTimestamp
		ev := SwappedEvent{LeaderEpoch: epoch, Output: intent.Span.ID, Object: o, FilteredAt: sum.RemoteEnd}
		for _, s := range inputs {
			ev.Inputs = append(ev.Inputs, s.ID)
		}
		return []Event{intent, ev}
	}
	intent := h.start(sum.RemoteEnd, sum.RemoteEnd+1+upTo(7), false)
	o.Imported, o.MaxTimestamp = sum.Importing(), h.rng.Int64N(50)
	return []Event{intent, PublishedEvent{LeaderEpoch: epoch, ID: intent.Span.ID, Object: o}}
}

func (h *history) apply(ev Event) {
	t, before, liveBefore := h.t, h.table.Summary, listed(h.table)
	e, err := Apply(h.ctx, before, h.table, ev)
	if err != nil {
		require.ErrorAs(t, err, new(*request.Error))
		return
	}
	require.Equal(t, h.ctx.LeaderEpoch, EpochOf(ev), "C4")
	if !e.Changed {
		require.Equal(t, Edit{Summary: before}, e)
		return
	}
	h.taken[fmt.Sprintf("%T", ev)]++

	// The controller judges the repetition while the first command is still in flight.
	inFlight := NewOverlay(h.table)
	inFlight.Add(e)
	again, err := Apply(h.ctx, e.Summary, inFlight, ev)
	require.NoError(t, err, "%+v again", ev)
	require.False(t, again.Changed, "%+v again", ev)
	expected := listed(inFlight)
	h.table.Commit(e)
	require.Equal(t, expected, listed(h.table))

	h.checkState()
	h.checkStep(ev, before, liveBefore)
	stored, err := DecodeSummary(AppendSummary(nil, e.Summary))
	require.NoError(t, err)
	require.True(t, stored == e.Summary)
	for _, s := range e.Put {
		stored, err := DecodeSegment(AppendSegment(nil, s))
		require.NoError(t, err)
		require.True(t, stored == s)
	}
}

func (h *history) checkState() {
	t, sum := h.t, h.table.Summary
	totals := (&twin{segments: h.table.All()}).summary()
	require.Equal(t,
		[...]int64{
			totals.LiveCount, totals.LiveBytes, totals.LiveSegmentBytes, totals.StartedCount, totals.DeadCount,
			totals.DeadBytes,
		},
		[...]int64{
			sum.LiveCount, sum.LiveBytes, sum.LiveSegmentBytes, sum.StartedCount, sum.DeadCount, sum.DeadBytes,
		}, "C7")
	require.True(t, sum.PurgePoint <= sum.CleanPoint &&
		max(sum.CleanPoint, sum.Floor) <= max(sum.RemoteEnd, sum.LogStart), "%+v", sum)
	require.True(t, !sum.Importing() ||
		(sum.Floor == 0 && sum.CleanPoint == 0 && sum.Readable().RemoteEnd <= sum.LogStart), "%+v", sum)
	next, live := sum.RemoteEnd, listed(h.table)
	for i, s := range slices.Backward(live) {
		require.True(t, s.End == next && s.End > sum.LogStart, "C1, C3")
		next = s.Base
		if i > 0 {
			require.True(t, live[i-1].PrefixMaxTimestamp <= s.PrefixMaxTimestamp &&
				live[i-1].Object.LastEpoch <= s.Object.FirstEpoch, "C6")
		}
		found, ok, _ := FindOffset(sum, h.table, s.End-1)
		if sum.Importing() {
			_, byTime, _ := FindTimestamp(sum, h.table, -1, 0)
			_, byEpoch, _ := FindEpoch(sum, h.table, h.ctx.LeaderEpoch)
			require.True(t, !ok && !byTime && !byEpoch && s.Object.Imported, "C10")
			require.True(t, s.StartEpoch == sum.ImportEpoch, "C10")
		} else {
			require.True(t, found == s)
			require.True(t, s.End <= sum.Floor || (!s.Object.Rewritten && !s.Object.Imported), "C8")
		}
	}
	require.LessOrEqual(t, next, sum.LogStart, "the tier holds the log's start")
}

func (h *history) checkStep(ev Event, before Summary, liveBefore []Segment) {
	t, sum := h.t, h.table.Summary
	require.True(t, sum.LogStart >= before.LogStart && sum.Generation >= before.Generation, "C2")
	for _, was := range liveBefore {
		if s := segmentOf(h.table, was.ID); s.State == Replaced {
			require.True(t, before.Generation < s.Generation && s.Generation <= sum.Generation, "C9")
		}
	}
	if _, begun := ev.(ImportEvent); begun {
		if before.Readable().LiveCount > 0 {
			require.True(t, before.Floor <= before.LogStart && sum.LogStart == before.LogStart, "the only copy was discarded")
		}
		return
	}
	require.True(t, sum.RemoteEnd >= before.RemoteEnd && sum.Floor >= before.Floor, "C2")
	require.True(t, sum.CleanPoint >= before.CleanPoint && sum.PurgePoint >= before.PurgePoint, "C2")
	if before.Importing() && !sum.Importing() {
		require.True(t, sum.Floor >= before.ImportEnd && sum.Generation > before.Generation)
	}
	if sum.PurgePoint > before.PurgePoint {
		require.Equal(t, before.CleanPoint, sum.PurgePoint)
		require.GreaterOrEqual(t, h.ctx.NowMs-h.cleanAt[sum.PurgePoint], int64(historyWaitMs))
	}
	if sum.CleanPoint > before.CleanPoint {
		h.cleanAt[sum.CleanPoint] = h.ctx.NowMs
	}
}

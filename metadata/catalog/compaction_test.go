package catalog_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	. "strandline/metadata/catalog"
	"strandline/metadata/request"
)

// The tests in this file start from verdictTable.

func rewriting(n int, base, end cluster.Offset) StartedEvent {
	ev := started(n, base, end)
	ev.Rewrite = true
	return ev
}

// swapping replaces segments 1 and 2 with segment 9.
func swapping(change func(*SwappedEvent)) SwappedEvent {
	ev := SwappedEvent{
		LeaderEpoch: 3,
		Inputs:      removed(1, 2).IDs,
		Output:      id(9),
		Object:      object(epochs(1, 2)),
		FilteredAt:  20,
	}
	ev.Object.Rewritten = true
	if change != nil {
		change(&ev)
	}
	return ev
}

func importing(base, end cluster.Offset) ImportEvent {
	return ImportEvent{LeaderEpoch: 3, Base: base, End: end}
}

func imported(o *request.ObjectSummary) { o.Imported, o.FirstEpoch = true, 3 }

func restored(n int, base, end cluster.Offset) RestoredEvent {
	return RestoredEvent{
		LeaderEpoch: 3,
		Segment:     request.RestoredSegment{SegmentSpan: span(n, base, end), Object: object(epochs(2, 2))},
	}
}

func TestCompactionVerdicts(t *testing.T) {
	unchanged := errors.New("taken, and nothing changes")
	state, invalid := request.ErrInvalidSegmentState, request.ErrInvalidRequest
	later := &Context{LeaderEpoch: 4, NowMs: 100}
	intent := rewriting(9, 0, 20)
	announced, swapped := []Event{intent}, []Event{intent, swapping(nil)}
	halfImported := []Event{importing(0, 30), started(4, 0, 20), published(4, imported)}
	inputs := func(n ...int) Event { return swapping(func(ev *SwappedEvent) { ev.Inputs = removed(n...).IDs }) }
	for _, c := range []struct {
		name   string
		before []Event
		ctx    *Context
		ev     Event
		want   error
	}{
		{"rewrite", nil, nil, intent, nil},
		{"rewrite from inside a segment", nil, nil, rewriting(9, 5, 20), state},
		{"rewrite to inside a segment", nil, nil, rewriting(9, 0, 15), state},
		{"rewrite past the remote end", nil, nil, rewriting(9, 10, 30), state},
		{"rewrite during an import", halfImported, nil, intent, state},
		{"publish a rewrite", announced, nil, published(9, nil), request.ErrSegmentNotContiguous},
		{
			"publish a rewritten object",
			nil, nil, published(3, func(o *request.ObjectSummary) { o.Rewritten = true }), state,
		},

		{"swap", announced, nil, swapping(nil), nil},
		{"swap again", swapped, nil, swapping(nil), unchanged},
		{"swap again after the output expired", append(swapped, logStart(20, 20)), nil, swapping(nil), unchanged},
		{"swap again with another object", swapped, nil, swapping(func(ev *SwappedEvent) { ev.Object.CRC32C++ }), state},
		{"abandon after the swap", swapped, nil, AbandonedEvent{LeaderEpoch: 3, ID: id(9)}, state},
		{"swap after abandoning", append(announced, AbandonedEvent{LeaderEpoch: 3, ID: id(9)}), nil, swapping(nil), state},
		{"swap without an intent", nil, nil, swapping(nil), request.ErrUnknownSegment},
		{"swap at the deadline", announced, &Context{LeaderEpoch: 3, NowMs: 120}, swapping(nil), state},
		{"swap by a deposed leader", announced, later, swapping(nil), request.ErrFencedLeaderEpoch},
		{
			"swap of a former leader's intent",
			announced, later, swapping(func(ev *SwappedEvent) { ev.LeaderEpoch = 4 }), request.ErrFencedLeaderEpoch,
		},
		{"swap of an expired input", append(announced, logStart(10, 10)), nil, swapping(nil), state},
		{
			"swap of replaced inputs", []Event{
				rewriting(8, 0, 20), intent, swapping(func(ev *SwappedEvent) { ev.Output = id(8) }),
			}, nil, swapping(nil), state,
		},
		{"swap without inputs", announced, nil, inputs(), invalid},
		{"swap without its first input", announced, nil, inputs(2), invalid},
		{"swap without its last input", announced, nil, inputs(1), invalid},
		{"swap out of order", announced, nil, inputs(2, 1), invalid},
		{
			"swap of an unflagged object",
			announced, nil, swapping(func(ev *SwappedEvent) { ev.Object.Rewritten = false }), invalid,
		},
		{
			"swap of an empty object",
			announced, nil, swapping(func(ev *SwappedEvent) { ev.Object.SegmentBytes = 0 }), invalid,
		},
		{
			"swap that raises the first epoch",
			announced, nil, swapping(func(ev *SwappedEvent) { ev.Object.FirstEpoch = 2 }), invalid,
		},
		{
			"swap that lowers the last epoch",
			announced, nil, swapping(func(ev *SwappedEvent) { ev.Object.LastEpoch = 1 }), invalid,
		},
		{
			"swap filtered by local records",
			announced, nil, swapping(func(ev *SwappedEvent) { ev.FilteredAt = 21 }), invalid,
		},

		{"clean point", nil, nil, CleanPointEvent{LeaderEpoch: 3, Offset: 20}, nil},
		{"clean point among local records", nil, nil, CleanPointEvent{LeaderEpoch: 3, Offset: 21}, invalid},
		{"clean point with a negative wait", nil, nil, CleanPointEvent{LeaderEpoch: 3, Offset: 20, WaitMs: -1}, invalid},
		{"clean point during an import", halfImported, nil, CleanPointEvent{LeaderEpoch: 3, Offset: 20}, state},

		{"import", nil, nil, importing(5, 30), nil},
		{"import by a leader that lacks records", nil, nil, importing(6, 30), state},
		{"import over the only copy", swapped, nil, importing(0, 30), state},
		{"import again", halfImported, nil, importing(0, 40), unchanged},
		{
			"import again after its end",
			append(halfImported, started(5, 20, 30), published(5, imported)), nil, importing(0, 30), unchanged,
		},
		{"import again by a later leader", halfImported, later, ImportEvent{LeaderEpoch: 4, End: 30}, nil},
		{
			"continue a former leader's import",
			halfImported, later,
			StartedEvent{LeaderEpoch: 4, DeadlineMs: 120, Span: span(5, 20, 30)},
			state,
		},
		{"upload before the leader began", []Event{importing(0, ImportEndUnknown)}, nil, started(4, 0, 20), state},
		{"demand again", []Event{importing(0, ImportEndUnknown)}, nil, importing(0, ImportEndUnknown), unchanged},
		{"publish an earlier upload into an import", halfImported, nil, published(3, epochs(3, 3)), state},
		{"publish an import's object outside it", nil, nil, published(3, imported), state},
		{"cancel", halfImported, nil, importing(0, 0), nil},
		{"cancel without an import", nil, nil, importing(0, 0), unchanged},

		{"reset to the same generation", swapped, nil, ResetEvent{LeaderEpoch: 3, Generation: 1}, unchanged},
		{"reset to a lower generation", swapped, nil, ResetEvent{LeaderEpoch: 3}, invalid},
		{"restore over an intent", nil, nil, restored(3, 20, 30), nil},
		{"restore a live segment", nil, nil, restored(2, 10, 20), unchanged},
		{"restore after a gap", nil, nil, restored(4, 21, 30), request.ErrSegmentNotContiguous},
		{"restore during an import", halfImported, nil, restored(5, 20, 30), state},
	} {
		t.Run(c.name, func(t *testing.T) {
			table, ctx := verdictTable(t), verdictContext
			for _, ev := range c.before {
				accepted(t, table, ctx, ev)
			}
			if c.ctx != nil {
				ctx = *c.ctx
			}
			e, err := Apply(ctx, table.Summary, table, c.ev)
			if err == nil && !e.Changed {
				err = unchanged
			}
			require.ErrorIs(t, err, c.want)
		})
	}
}

func TestSwapInheritsFromTheLastInput(t *testing.T) {
	table := verdictTable(t)
	accepted(t, table, Context{LeaderEpoch: 3, NowMs: 105},
		published(3, func(o *request.ObjectSummary) { o.MaxTimestamp = 77 }))
	ctx := Context{LeaderEpoch: 3, NowMs: 110}
	accepted(t, table, ctx, rewriting(9, 10, 30))
	accepted(t, table, ctx, swapping(func(ev *SwappedEvent) {
		ev.Inputs, ev.Object.FirstEpoch, ev.Object.LastEpoch, ev.FilteredAt = removed(2, 3).IDs, 2, 3, 30
	}))
	out := segmentOf(table, id(9))
	require.Equal(t, []int64{105, 77, 1, 30}, []int64{
		out.UploadedMs, out.PrefixMaxTimestamp, out.Generation, int64(out.FilteredAt),
	})
	require.EqualValues(t, 110, segmentOf(table, id(3)).ChangedMs, "the deletion delay starts at the swap")
	require.EqualValues(t, 30, table.Summary.Floor)
}

func TestCleanPointWaitsBeforeItPurges(t *testing.T) {
	table := verdictTable(t)
	for _, step := range []struct {
		nowMs               int64
		asked, clean, purge cluster.Offset
	}{
		{100, 10, 10, 0},
		{149, 20, 10, 0},
		{90, 20, 10, 0},
		{150, 20, 20, 10},
		{199, 20, 20, 10},
		{200, 7, 20, 20},
		{900, 7, 20, 20},
	} {
		accepted(t, table, Context{LeaderEpoch: 3, NowMs: step.nowMs}, CleanPointEvent{
			LeaderEpoch: 3,
			Offset:      step.asked,
			WaitMs:      50,
		})
		require.Equal(t, []cluster.Offset{step.clean, step.purge},
			[]cluster.Offset{table.Summary.CleanPoint, table.Summary.PurgePoint}, "%+v", step)
	}
}

func TestResetTakesAManifestWhole(t *testing.T) {
	table := verdictTable(t)
	accepted(t, table, verdictContext, logStart(12, 10))
	for range 2 { // a repair that was interrupted starts again
		for _, ev := range []Event{
			ResetEvent{LeaderEpoch: 3, Generation: 7, Floor: 40},
			restored(8, 0, 10), restored(2, 10, 20),
			restored(9, 20, 40),
		} {
			accepted(t, table, verdictContext, ev)
		}
		require.Equal(t, Summary{
			LogStart:         12,
			RemoteEnd:        40,
			Location:         "l",
			LiveCount:        2,
			LiveBytes:        60,
			LiveSegmentBytes: 40,
			StartedCount:     1,
			DeadCount:        1,
			DeadBytes:        30,
			MaxTimestamp:     -1,
			LastEpoch:        2,
			Generation:       7,
			Floor:            40,
		}, table.Summary)
	}
}

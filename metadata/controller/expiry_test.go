package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/request"
)

const expiryStepSize = catalog.MaxExpiredPerCommand

// agedFleet has a tiered topic with that many segments of ten offsets in each partition.
func agedFleet(t *testing.T, segments ...int) *fleet {
	f := newFleet(t, 3).on(1, 2, 3)
	f.must(setting("remote.storage.enable", "true"))
	if len(segments) > 1 {
		f.must(request.CreatePartitions{Topics: []request.MorePartitions{{Name: "t", Total: int32(len(segments))}}})
	}
	for p, count := range segments {
		table := catalogtest.NewTable()
		for n := range count {
			restored := catalog.RestoredEvent{Segment: catalogtest.Segment(n)}
			edit, err := catalog.Apply(catalog.Context{}, table.Summary, table, restored)
			require.NoError(t, err)
			table.Commit(edit)
		}
		f.tables[f.trim(p, 0).Partition] = table
	}
	return f
}

func (f *fleet) trim(partition int, to cluster.Offset) request.AdvanceLogStart {
	tp := cluster.TopicPartition{Topic: f.tp().Topic, Partition: int32(partition)}
	return request.AdvanceLogStart{Partition: tp, Offset: to, BatchBase: to}
}

func TestTheLogStartMovesInSteps(t *testing.T) {
	for to, steps := range map[cluster.Offset]int{
		10*expiryStepSize + 9:  1,
		10*expiryStepSize + 15: 2,
		1 << 20:                3, // past the remote end offset
	} {
		f := agedFleet(t, 2*expiryStepSize+1)
		for step := 1; step < steps; step++ {
			require.ErrorIs(t, f.ask(f.trim(0, to)), ErrUnfinished)
			require.EqualValues(t, 10*step*expiryStepSize, f.logStart())
			f.c.AllowStep()
		}
		f.must(f.trim(0, to))
		require.Equal(t, to, f.logStart())
	}
}

func TestARefusedTrimTakesNoStep(t *testing.T) {
	f := agedFleet(t, expiryStepSize+1)
	req := f.trim(0, 1<<20)
	req.BatchBase = 0
	require.ErrorIs(t, f.ask(req), request.ErrInvalidRequest)
	req = f.trim(0, 1<<20)
	req.LeaderEpoch--
	require.ErrorIs(t, f.ask(req), request.ErrFencedLeaderEpoch)
	require.Zero(t, f.logStart())
}

func TestAStepIsBoundedAcrossPartitions(t *testing.T) {
	f := agedFleet(t, expiryStepSize/2, expiryStepSize/2, 100)
	f.hold = true
	f.must(f.trim(0, 1<<20))
	f.must(f.trim(1, 1<<20))
	require.ErrorIs(t, f.ask(f.trim(2, 1000)), ErrUnfinished)
	require.Len(t, f.held, 2)
	f.must(f.trim(2, 10)) // routine retention does not wait
	forget := request.RemoveSegments{Partition: f.tp()}
	for n := range 100 {
		forget.IDs = append(forget.IDs, catalogtest.Segment(n).ID)
	}
	require.ErrorIs(t, f.ask(forget), ErrUnfinished)
	f.c.AllowStep()
	f.must(forget)
	f.must(f.trim(2, 1000))
}

func TestSwitchingTheTierOffTakesSteps(t *testing.T) {
	const start = 10*expiryStepSize + 50
	f := agedFleet(t, expiryStepSize+10, 100)
	second := f.trim(1, 0).Partition
	req := f.switchOff(start, start, start)
	require.ErrorContains(t, f.ask(req), "t-1")
	require.Zero(t, f.logStart(), "all partitions are validated first")

	for id := range cluster.BrokerID(3) {
		req.Resources[0].LocalStarts[request.Replica{Partition: second, Broker: id + 1}] = 500
	}
	require.ErrorIs(t, f.ask(req), ErrUnfinished)
	require.EqualValues(t, 10*expiryStepSize, f.logStart())
	require.True(t, f.topic("t").Tiered, "N9")
	f.c.AllowStep()
	f.must(req)
	require.False(t, f.topic("t").Tiered)
	require.EqualValues(t, start, f.logStart())
	require.EqualValues(t, 500, f.tables[second].Summary.LogStart)
}

package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// tieredFleet has three replicas, and the offsets up to 100 in the tier.
func tieredFleet(t *testing.T) *fleet {
	f := newFleet(t, 3).on(1, 2, 3)
	f.must(setting("remote.storage.enable", "true"))
	span := request.SegmentSpan{ID: segmentID("a"), End: 100, Key: "a"}
	f.must(request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1)})
	f.must(request.PublishSegment{
		Partition: f.tp(),
		ID:        span.ID,
		Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1},
	})
	return f
}

// switchOff has the local log start offsets of brokers 1, 2 and so on.
func (f *fleet) switchOff(starts ...cluster.Offset) request.AlterConfigs {
	req := setting("remote.storage.enable", "false")
	a := &req.Resources[0]
	a.Ops = append(a.Ops, request.ConfigOp{Key: "remote.log.delete.on.disable", Value: "true"})
	a.LocalStarts = map[request.Replica]cluster.Offset{}
	for i, start := range starts {
		a.LocalStarts[request.Replica{Partition: f.tp(), Broker: cluster.BrokerID(i + 1)}] = start
	}
	return req
}

func (f *fleet) logStart() cluster.Offset { return f.tables[f.tp()].Summary.LogStart }

func TestSwitchingTheTierOffKeepsWhatAnyReplicaHas(t *testing.T) {
	for want, starts := range map[cluster.Offset][]cluster.Offset{
		0:   {0, 100, 100},
		40:  {100, 70, 40},
		100: {120, 120, 120},
	} {
		f := tieredFleet(t)
		dry := f.switchOff(100, 100, 100)
		dry.ValidateOnly = true
		f.must(dry)
		require.Zero(t, f.logStart())

		f.must(f.switchOff(starts...))
		require.False(t, f.topic("t").Tiered)
		require.Equal(t, want, f.logStart())

		f.must(f.switchOff(100, 100, 100))
		f.must(setting("retention.ms", "1000"))
		require.Equal(t, want, f.logStart(), "only the first request deletes")
	}
}

func TestSwitchingTheTierOffNeedsEveryReplica(t *testing.T) {
	f := tieredFleet(t)
	require.ErrorContains(t, f.ask(f.switchOff(50, 50)), "broker 3")
	f.inSync(1, 3)
	require.ErrorContains(t, f.ask(f.switchOff(50, 50, 50)), "broker 2")
	require.True(t, f.topic("t").Tiered)
	require.Zero(t, f.logStart())
	f.must(move(1, 3))
	f.must(f.switchOff(50, 0, 60))
	require.EqualValues(t, 50, f.logStart())

	f = newFleet(t, 3).on(1, 2, 3)
	f.must(setting("remote.storage.enable", "true"))
	f.fence(3)
	f.must(f.switchOff()) // nothing is in the tier
}

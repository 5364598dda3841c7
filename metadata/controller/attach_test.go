package controller

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func attachT(mode config.AttachMode, asOfMs int64) request.AttachTopics {
	return request.AttachTopics{Location: "source", Topics: []request.AttachedTopic{
		{
			ID:         cluster.TopicID{7},
			Name:       "t",
			Partitions: 1,
			Mode:       string(mode),
			AsOfMs:     asOfMs,
			Configs:    map[string]string{policyKey: "delete"},
		},
	}}
}

// adoption returns the request that makes partition 0 of "t" list the given offsets in one more object.
func (f *fleet) adoption(generation int64, base, end cluster.Offset) request.AdoptObjects {
	return request.AdoptObjects{
		Partition:   f.tp(),
		LeaderEpoch: f.part().LeaderEpoch,
		Generation:  generation,
		RemoteEnd:   end,
		Segments: []request.RestoredSegment{{
			SegmentSpan: request.SegmentSpan{
				ID:       cluster.SegmentID(cluster.NewUUID()),
				Base:     base,
				End:      end,
				Location: "source",
				Key:      "k",
			},
			Object: request.ObjectSummary{ObjectBytes: 1, SegmentBytes: 1, IndexPosition: 1},
		}},
	}
}

// attachedFleet serves the offsets [0, 10) of the attached topic "t".
func attachedFleet(t *testing.T, mode config.AttachMode, asOfMs int64) *fleet {
	f := newFleet(t, 3)
	f.must(attachT(mode, asOfMs))
	require.Equal(t, cluster.NoBroker, f.part().Leader)
	require.ErrorIs(t, f.ask(f.adoption(0, 0, 10)), request.ErrInvalidRequest,
		"the leader epoch must exceed the batches'")
	f.must(request.RaiseCounters{LeaderEpochs: map[cluster.TopicPartition]cluster.LeaderEpoch{f.tp(): 1000}})
	f.must(f.adoption(0, 0, 10))
	f.must(request.EaseHolds{Topics: []cluster.TopicID{f.tp().Topic}, To: cluster.NoHold})
	require.NotEqual(t, cluster.NoBroker, f.part().Leader)
	return f
}

func TestAClusterHasOneSourceAndNoTierOfItsOwn(t *testing.T) {
	f := attachedFleet(t, config.AttachFollowed, 0)
	other := attachT(config.AttachFollowed, 0)
	other.Location = "other"
	require.ErrorContains(t, f.ask(other), "attached to location source")
	require.ErrorIs(t, f.ask(attachT(config.AttachFrozen, 5)), request.ErrTopicExists)

	owner := newFleet(t, 1)
	owner.must(request.CreateTopics{
		Topics: []request.NewTopic{{
			Name:        "own",
			Partitions:  1,
			Replication: 1,
			Configs:     map[string]string{image.RemoteStorageEnableKey: "true"},
		}},
	})
	require.ErrorContains(t, owner.ask(attachT(config.AttachFollowed, 0)), "tiered topics of its own")
}

func TestAFollowedListChangesOnlyFromItsLastGeneration(t *testing.T) {
	f := attachedFleet(t, config.AttachFollowed, 0)
	epoch := f.part().LeaderEpoch
	require.ErrorIs(t, f.ask(f.adoption(0, 10, 20)), request.ErrInvalidSegmentState)
	require.ErrorIs(t, f.ask(f.adoption(1, 11, 20)), request.ErrSegmentNotContiguous)
	require.ErrorIs(t, f.ask(f.adoption(1, 5, 20)), request.ErrSegmentNotContiguous)
	require.ErrorIs(t, f.ask(f.adoption(1, 0, 9)), request.ErrOffsetOutOfRange)
	f.must(f.adoption(1, 0, 20))
	sum := f.summary()
	require.Equal(t, []int64{20, 1, 0}, []int64{int64(sum.RemoteEnd), sum.LiveCount, sum.DeadCount})
	require.Equal(t, epoch, f.part().LeaderEpoch)

	grown := attachT(config.AttachFollowed, 0)
	grown.Topics[0].Partitions = 2
	f.must(grown)
	require.Equal(t, cluster.NoHold, f.topic("t").Hold)
	require.NotEqual(t, cluster.NoBroker, f.topic("t").Partitions[1].Leader)
}

func TestAServedViewOrBranchAdoptsOnlyOneRewriteForOneObject(t *testing.T) {
	for _, mode := range []config.AttachMode{config.AttachFrozen, config.AttachBranch} {
		f := newFleet(t, 3)
		f.must(attachT(mode, 5))
		f.must(request.RaiseCounters{LeaderEpochs: map[cluster.TopicPartition]cluster.LeaderEpoch{f.tp(): 1000}})
		f.must(f.adoption(0, 0, 10))
		f.must(f.adoption(1, 10, 20))
		f.must(request.EaseHolds{Topics: []cluster.TopicID{f.tp().Topic}, To: cluster.NoHold})
		rewrite := func(base, end cluster.Offset) request.AdoptObjects {
			r := f.adoption(2, base, end)
			r.RemoteEnd = 20
			r.Segments[0].Object.Rewritten = true
			return r
		}
		for name, change := range map[string]func(*request.AdoptObjects){
			"a plain upload": func(r *request.AdoptObjects) { r.Segments[0].Object.Rewritten = false },
			"a merge":        func(r *request.AdoptObjects) { *r = rewrite(0, 20) },
			"a part":         func(r *request.AdoptObjects) { *r = rewrite(0, 5) },
			"a later start":  func(r *request.AdoptObjects) { r.LogStart = 1 },
			"a later end":    func(r *request.AdoptObjects) { r.RemoteEnd = 30 },
			"no object":      func(r *request.AdoptObjects) { r.Segments = nil },
			"two objects":    func(r *request.AdoptObjects) { r.Segments = append(r.Segments, rewrite(10, 20).Segments...) },
		} {
			r := rewrite(0, 10)
			change(&r)
			require.ErrorContains(t, f.ask(r), "rules this change of its segments out", name)
		}
		epoch := f.part().LeaderEpoch
		f.must(rewrite(0, 10))
		require.ErrorIs(t, f.ask(rewrite(10, 20)), request.ErrInvalidSegmentState, "the generation has changed")
		sum := f.summary()
		require.Equal(t, []int64{0, 20, 2}, []int64{int64(sum.LogStart), int64(sum.RemoteEnd), sum.LiveCount})
		require.Equal(t, epoch, f.part().LeaderEpoch)
	}
}

func TestAFrozenTopicNeverChanges(t *testing.T) {
	f := attachedFleet(t, config.AttachFrozen, 5)
	require.ErrorIs(t, f.ask(f.adoption(1, 10, 20)), request.ErrInvalidRequest)
	require.ErrorIs(t, f.ask(request.AdvanceLogStart{Partition: f.tp(), LeaderEpoch: f.part().LeaderEpoch, Offset: 5}),
		request.ErrInvalidRequest)
	require.ErrorIs(t, f.ask(request.CreatePartitions{Topics: []request.MorePartitions{{Name: "t", Total: 2}}}),
		request.ErrPolicyViolation)
	for key, want := range map[string]error{
		"retention.ms":               request.ErrPolicyViolation,
		config.AttachModeKey:         request.ErrPolicyViolation,
		image.RemoteStorageEnableKey: request.ErrInvalidConfig,
	} {
		require.ErrorIs(t, f.ask(request.AlterConfigs{
			Resources: []request.AlterConfig{{
				Kind: request.TopicResource,
				Name: "t",
				Ops:  []request.ConfigOp{{Key: key, Value: "1"}},
			}},
		}), want, key)
	}
	require.ErrorIs(t, f.ask(request.CreateTopics{
		Topics: []request.NewTopic{{
			Name:        "u",
			Partitions:  1,
			Replication: 1,
			Configs:     map[string]string{config.AttachModeKey: "frozen"},
		}},
	}),
		request.ErrInvalidConfig)
}

func TestABranchHandsOutNoProducerIDBeforeItHasInheritedEverything(t *testing.T) {
	branch := attachT(config.AttachBranch, 0)
	branch.Branch = true
	used := newFleet(t, 1)
	used.must(request.AllocateProducerIDs{Broker: 1, Epoch: used.epoch(1)})
	require.ErrorContains(t, used.ask(branch), "has handed out producer ids")

	f := newFleet(t, 1)
	allocate := request.AllocateProducerIDs{Broker: 1, Epoch: f.epoch(1)}
	f.must(branch)
	require.ErrorContains(t, f.ask(allocate), "has finished")
	f.must(request.RaiseCounters{
		NextProducerID: 5000,
		LeaderEpochs:   map[cluster.TopicPartition]cluster.LeaderEpoch{f.tp(): 1000},
	})
	f.must(branch) // as after an interruption
	f.must(f.adoption(0, 0, 10))
	require.ErrorContains(t, f.ask(allocate), "has finished")
	f.must(request.EaseHolds{Topics: []cluster.TopicID{f.tp().Topic}, To: cluster.NoHold})
	f.must(allocate)
	require.Greater(t, f.img.NextProducerID(), cluster.ProducerID(5000))

	require.ErrorContains(t, f.ask(branch), "has handed out producer ids")
	require.ErrorIs(t, f.ask(f.adoption(1, 10, 20)), request.ErrInvalidRequest)
	f.must(request.AdvanceLogStart{Partition: f.tp(), LeaderEpoch: f.part().LeaderEpoch, Offset: 5})
}

func TestOnlyAFollowedTopicTakesItsSourcesLaterConfigs(t *testing.T) {
	for mode, want := range map[config.AttachMode]string{config.AttachFollowed: "5", config.AttachFrozen: ""} {
		f := attachedFleet(t, mode, 0)
		later := attachT(mode, 0)
		later.Topics[0].Configs = map[string]string{"retention.ms": "5", config.AttachModeKey: "branch"}
		f.must(later)
		require.Equal(t, want, f.topic("t").Configs["retention.ms"])
		require.Equal(t, mode, f.topic("t").AttachMode())
	}
}

func TestTheMetadataRemembersTopicsOfAClosedCluster(t *testing.T) {
	for _, closed := range []bool{false, true} {
		attach := attachT(config.AttachFollowed, 0)
		attach.Closed = closed
		recovered := request.RecoveredTopic{
			RestoredTopic: request.RestoredTopic{ID: cluster.TopicID{7}, Name: "t", Partitions: 1},
		}
		for _, r := range []request.Request{attach, request.RecoverTopics{Topics: []request.RecoveredTopic{recovered}, Closed: closed}} {
			f := newFleet(t, 3)
			f.must(r)
			require.Equal(t, closed, f.img.InheritsClosedRecords(), r)
		}
	}
}

func TestAClusterThatIsClosedItselfCanStillBeOpenedOnPurpose(t *testing.T) {
	f := newFleet(t, 1)
	f.machine(1).Features = maps.Clone(f.machine(1).Features)
	f.machine(1).Features[config.ClosedFeature] = request.FeatureRange{}
	f.boot(1)
	attach := attachT(config.AttachFollowed, 0)
	attach.Closed = true
	f.must(attach)
	require.False(t, f.img.InheritsClosedRecords())
}

func TestAnAttachedTopicGetsTheGapsOfItsSource(t *testing.T) {
	f := attachedFleet(t, config.AttachFollowed, 0)
	later := attachT(config.AttachFollowed, 0)
	for _, gaps := range [][]request.OffsetRange{{{From: 10, To: 20}}, nil} { // a mirror can withdraw a gap
		later.Topics[0].Skipped = map[int32]request.SkippedOffsets{0: {Ranges: gaps}}
		f.must(later)
		require.Equal(t, gaps, f.img.SkippedOffsets(f.tp()).Ranges)
	}
}

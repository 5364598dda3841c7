package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const (
	policyKey = "cleanup.policy"
	upgrade7  = "level 4 of strandline.version on every node: upgrade node 7 (version 0.3)"
)

var node7OfLevel3 = request.RegisterNode{Node: request.Node{ID: 7, Version: "0.3", MaxLevel: image.TransactionsLevel}}

// configured creates a topic with overrides, which are given as key, value, key and so on.
func configured(name string, pairs ...string) request.CreateTopics {
	req := creation(name, 1, -1)
	req.Topics[0].Configs = map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		req.Topics[0].Configs[pairs[i]] = pairs[i+1]
	}
	return req
}

func with(req request.AlterConfigs, key, value string) request.AlterConfigs {
	req.Resources[0].Ops = append(req.Resources[0].Ops, request.ConfigOp{Key: key, Value: value})
	return req
}

// switchOn has the local log start offsets of brokers 1, 2 and so on.
func (f *fleet) switchOn(starts ...cluster.Offset) request.AlterConfigs {
	req := setting(image.RemoteStorageEnableKey, "true")
	req.Resources[0].LocalStarts = f.switchOff(starts...).Resources[0].LocalStarts
	return req
}

func (f *fleet) summary() catalog.Summary {
	sum, _, _ := f.Partition(f.tp())
	return sum
}

// rewriteOfA returns the requests that replace the segment of tieredFleet.
func (f *fleet) rewriteOfA() (request.StartSegment, request.SwapSegments) {
	span := request.SegmentSpan{ID: segmentID("b"), End: 100, Key: "b"}
	return request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1), Rewrite: true},
		request.SwapSegments{
			Partition: f.tp(),
			Inputs:    []cluster.SegmentID{segmentID("a")},
			Output:    span.ID,
			Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1, Rewritten: true},
		}
}

func TestCompactionInTheTierWaitsForEveryNode(t *testing.T) {
	for name, use := range map[string]func(f *fleet) request.Request{
		"new topic": func(*fleet) request.Request {
			return configured("u", policyKey, "compact", image.RemoteStorageEnableKey, "true")
		},
		"tiered topic": func(*fleet) request.Request { return setting(policyKey, "compact,delete") },
		"compacted topic": func(f *fleet) request.Request {
			f.must(with(f.switchOff(100, 100, 100), policyKey, "compact"))
			return f.switchOn()
		},
		"compacted topic that turns to delete": func(f *fleet) request.Request {
			f.must(with(f.switchOff(100, 100, 100), policyKey, "compact"))
			return with(f.switchOn(), policyKey, "delete")
		},
		"import of a formerly compacted log": func(f *fleet) request.Request {
			return request.BeginImport{Partition: f.tp(), End: 200}
		},
		"upload ahead of its turn": func(f *fleet) request.Request { return f.startAhead("c", 200) },
		"repair of a catalog": func(f *fleet) request.Request {
			return request.RestoreSegments{Partition: f.tp(), Generation: 3}
		},
		"repair of a topic": func(*fleet) request.Request {
			return request.RestoreTopics{Broker: 1, Topics: []request.RestoredTopic{
				{
					ID:              cluster.NewTopicID(),
					Name:            "u",
					Partitions:      1,
					Configs:         map[string]string{policyKey: "compact"},
					TieredByDefault: true,
				},
			}}
		},
		"operator": func(*fleet) request.Request {
			return updates(request.FeatureUpdate{
				Name:  image.VersionFeature,
				Level: image.CompactionLevel,
				Type:  request.FeatureUpgrade,
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := tieredFleet(t)
			f.must(node7OfLevel3)
			req, before := use(f), f.index
			require.ErrorContains(t, f.ask(req), upgrade7)
			require.Equal(t, before, f.index, "a refusal writes nothing")
			require.Equal(t, image.ClusterLevel, f.img.Level())

			f.must(request.UnregisterBroker{Broker: 7})
			f.must(req)
			require.Equal(t, image.CompactionLevel, f.img.Level())
			f.hasTransactions(2, true)
			require.ErrorContains(t, f.ask(node7OfLevel3), "node 7 supports level 3")
		})
	}
}

func TestOtherRequestsKeepTheLevel(t *testing.T) {
	f := newFleet(t, 1).on(1)
	f.must(updates(versionUpdate(1, request.FeatureSafeDowngrade)))
	f.must(configured("local", policyKey, "compact"))
	f.must(setting(image.RemoteStorageEnableKey, "true"))
	create := configured("u", policyKey, "compact", image.RemoteStorageEnableKey, "true")
	alter := setting(policyKey, "compact")
	create.ValidateOnly, alter.ValidateOnly = true, true
	f.must(create)
	f.must(alter)
	require.Error(t, f.ask(configured("local", policyKey, "compact", image.RemoteStorageEnableKey, "true")))
	require.EqualValues(t, 1, f.img.Level())

	f.must(setting(policyKey, "compact"))
	require.Equal(t, image.CompactionLevel, f.img.Level())
	require.False(t, f.img.Clustered())
	require.False(t, f.summary().Importing(), "a tiered topic's objects are only indexed")
	f.hasTransactions(1, true)
}

func TestBrokerKeyTiersNewCompactedTopics(t *testing.T) {
	f := newFleet(t, 2)
	tiered := func(name string, pairs ...string) bool {
		f.must(configured(name, append(pairs, policyKey, "compact")...))
		return f.topic(name).Tiered
	}
	require.False(t, tiered("before"))
	f.fence(2)
	f.machine(2).Defaults["log.remote.storage.compacted.enable"] = "true"
	f.boot(2)
	f.must(node7OfLevel3)
	require.False(t, tiered("during-the-upgrade"))
	f.must(request.UnregisterBroker{Broker: 7})
	require.False(t, tiered("declined", image.RemoteStorageEnableKey, "false"))
	require.False(t, tiered("__consumer_offsets"))
	require.Equal(t, image.ClusterLevel, f.img.Level())
	require.True(t, tiered("changelog"))
	require.Equal(t, image.CompactionLevel, f.img.Level())

	internal := f.switchOn()
	internal.Resources[0].Name = "__consumer_offsets"
	require.ErrorContains(t, f.ask(internal), "internal topic __consumer_offsets cannot be tiered")
	require.ErrorContains(t, f.ask(configured("__transaction_state", policyKey, "compact", image.RemoteStorageEnableKey,
		"true")), "cannot be tiered")
}

func TestDefaultPolicyCannotCompactATieredTopic(t *testing.T) {
	policy := func(broker string, op request.ConfigOp) request.AlterConfigs {
		op.Key = "log.cleanup.policy"
		return request.AlterConfigs{
			Resources: []request.AlterConfig{{Kind: request.BrokerResource, Name: broker, Ops: []request.ConfigOp{op}}},
		}
	}
	f := tieredFleet(t)
	f.must(policy("1", request.ConfigOp{Value: "delete"})) // the controller's own override hides nothing
	for _, broker := range []string{"", "1", "2"} {
		require.ErrorContains(t, f.ask(policy(broker, request.ConfigOp{Value: "compact"})), "tiered topic t would take it")
	}
	f.must(setting(policyKey, "delete"))
	f.must(policy("", request.ConfigOp{Value: "compact"}))
	f.must(policy("1", request.ConfigOp{Op: request.ConfigDelete}))
	inherit := setting(policyKey, "")
	inherit.Resources[0].Ops[0].Op = request.ConfigDelete
	require.ErrorContains(t, f.ask(inherit), "Set cleanup.policy on the topic itself")
	require.ErrorContains(t, f.ask(configured("u", image.RemoteStorageEnableKey, "true")),
		"Set cleanup.policy on the topic itself")
	require.Equal(t, image.ClusterLevel, f.img.Level())
}

func TestOnlyACompactedTopicIsRewritten(t *testing.T) {
	f := tieredFleet(t)
	start, swap := f.rewriteOfA()
	f.must(setting(policyKey, "compact"))
	f.must(start)
	f.must(setting(policyKey, "delete"))
	require.ErrorContains(t, f.ask(swap), "not compacted in the tier")
	require.ErrorContains(t, f.ask(request.RecordCleanPoint{Partition: f.tp(), Offset: 100}), "not compacted in the tier")
	f.must(setting(policyKey, "compact"))
	f.must(swap)
	require.EqualValues(t, 100, f.summary().Floor)
}

func TestTheTierOfACompactedTopicStaysOn(t *testing.T) {
	f := tieredFleet(t)
	f.must(setting(policyKey, "compact"))
	start, swap := f.rewriteOfA()
	f.must(start)
	f.must(swap)
	require.Regexp(t, "holds the only copy.*Copy the topic.*To delete those keys instead, set cleanup.policy=delete",
		f.ask(f.switchOff(0, 0, 0)))
	require.Regexp(t, "only uploaded records are compacted. Set it to false, or set cleanup.policy=delete",
		f.ask(setting("remote.log.copy.disable", "true")))

	f.must(setting(policyKey, "delete"))
	require.EqualValues(t, 100, f.summary().Floor)
	f.must(f.switchOff(0, 40, 100))
	require.EqualValues(t, 100, f.logStart(), "local copies below the floor may hold deleted keys")
}

// The objects of the earlier tier hold values whose tombstones the replicas may have removed.
func TestTieringACompactedTopicAgainDiscardsItsOldObjects(t *testing.T) {
	f := tieredFleet(t)
	f.must(f.switchOff(40, 70, 100))
	f.must(setting(policyKey, "compact"))
	require.ErrorContains(t, f.ask(f.switchOn(40, 40)), "broker 3 may still need records")
	require.ErrorContains(t, f.ask(f.switchOn(40, 70, 40)), "broker 2 may still need records")
	require.EqualValues(t, 1, f.summary().LiveCount)

	out := f.c.Handle(f.switchOn(40, 40, 0), f.now)
	for _, cmd := range out.Commands {
		require.NoError(t, f.apply(cmd))
		require.True(t, !f.topic("t").Tiered || f.summary().Importing(), "N9")
	}
	f.newController()
	require.True(t, f.topic("t").Tiered)
	require.Zero(t, f.summary().LiveCount)
	require.EqualValues(t, 40, f.logStart())

	span := request.SegmentSpan{ID: segmentID("b"), End: 150, Key: "b"}
	upload := request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1)}
	require.ErrorContains(t, f.ask(upload), "has not begun the import")
	f.must(request.BeginImport{Partition: f.tp(), End: 150})
	f.must(upload)
	f.must(request.PublishSegment{
		Partition: f.tp(),
		ID:        span.ID,
		Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1, Imported: true},
	})
	require.False(t, f.summary().Importing())
	require.EqualValues(t, 150, f.summary().Floor)
}

func TestSwitchingTheTierOffCancelsAnImport(t *testing.T) {
	f := tieredFleet(t)
	f.must(request.BeginImport{Partition: f.tp(), End: 150})
	f.must(f.switchOff())
	require.False(t, f.summary().Importing())
	require.Zero(t, f.logStart())
	require.ErrorContains(t, f.ask(request.BeginImport{Partition: f.tp(), End: 150}), "not tiered")
}

func TestImportOfACompactedTopicCanBeCancelledUntilAPartitionHasEndedIt(t *testing.T) {
	f := tieredFleet(t)
	f.must(setting(policyKey, "compact"))
	f.must(request.BeginImport{Partition: f.tp(), End: 150})
	require.ErrorContains(t, f.ask(f.switchOff(0, 100, 0)), "broker 2 lacks the first records")
	f.must(f.switchOff(0, 0, 0))
	require.False(t, f.summary().Importing() || f.topic("t").Tiered)
	require.Zero(t, f.logStart())

	f = tieredFleet(t)
	f.must(setting(policyKey, "compact"))
	f.must(request.CreatePartitions{Topics: []request.MorePartitions{{Name: "t", Total: 2}}})
	second := cluster.TopicPartition{Topic: f.tp().Topic, Partition: 1}
	f.must(request.BeginImport{Partition: second, End: 150})
	require.ErrorContains(t, f.ask(f.switchOff(0, 0, 0)), "has ended for partition 0")
}

func (f *fleet) startAhead(name string, base cluster.Offset) request.StartSegment {
	span := request.SegmentSpan{ID: segmentID(name), Base: base, End: base + 100, Key: name}
	return request.StartSegment{Partition: f.tp(), Span: span, Deadline: f.now.AddDate(0, 0, 1), Ahead: true}
}

func TestSegmentsArePublishedInOrderUpToTheFirstRefusal(t *testing.T) {
	f := tieredFleet(t)
	publish := func(names ...string) (req request.PublishSegments) {
		for _, name := range names {
			req.Segments = append(req.Segments, request.PublishSegment{
				Partition: f.tp(),
				ID:        segmentID(name),
				Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1},
			})
		}
		return req
	}
	f.must(f.startAhead("d", 300))
	f.must(f.startAhead("c", 200))
	f.must(f.startAhead("b", 100))
	require.ErrorIs(t, f.ask(publish("b", "d", "c")), request.ErrSegmentNotContiguous)
	require.EqualValues(t, 200, f.summary().RemoteEnd)
	f.must(publish("b", "c", "d"))
	require.EqualValues(t, 400, f.summary().RemoteEnd)
}

func TestUploadsOverlapByThemselvesOnlyInANewCluster(t *testing.T) {
	f := tieredFleet(t)
	require.True(t, f.img.UploadsMayOverlap())
	require.NotContains(t, f.img.ClientVisibleFeatures(), image.FoundedAtLevel4)
	f.must(node7OfLevel3)
	require.False(t, f.img.UploadsMayOverlap())

	// The first command of an earlier release.
	upgraded, _, err := image.Empty().Apply(image.Position{}, command.Command{
		Level:           1,
		ControllerEpoch: 1,
		Records: []command.Record{
			command.ControllerStarted{Node: 1},
			command.ClusterCreated{ClusterID: "c"},
			command.FeatureSet{Name: image.VersionFeature, Level: 1},
		},
	})
	require.NoError(t, err)
	require.False(t, upgraded.UploadsMayOverlap())
	raised, _, err := upgraded.Apply(image.Position{}, command.Command{
		Level:           4,
		ControllerEpoch: 1,
		Sequence:        1,
		Records:         image.MetadataLevelUpgradeRecords(4, 2),
	})
	require.NoError(t, err)
	require.True(t, raised.UploadsMayOverlap())
}

func TestARepairWaitsForEveryNodeAndLeavesTheFloor(t *testing.T) {
	f := tieredFleet(t)
	_, segments, _ := f.Partition(f.tp())
	bad, _, _ := segments.Segment(segmentID("a"))
	start, swap := f.rewriteOfA()
	swap.Object = bad.Object
	f.must(start)
	old := node7OfLevel3
	old.Node.MaxLevel = image.RepairLevel - 1
	f.must(old)
	require.ErrorContains(t, f.ask(swap), "level 6 of strandline.version on every node: upgrade node 7")
	f.must(request.UnregisterBroker{Broker: 7})

	other := swap
	other.Object.RecordCount++
	require.ErrorIs(t, f.ask(other), request.ErrInvalidRequest)
	require.Less(t, f.img.Level(), image.RepairLevel)
	f.must(swap)
	f.must(swap)
	require.Equal(t, image.RepairLevel, f.img.Level())
	require.EqualValues(t, 1, f.summary().Generation)
	require.Zero(t, f.summary().Floor)
}

package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

const strictPolicy = "topic.policy.min.replication.factor=2 topic.policy.max.partitions=2 topic.policy.name.pattern=ok|ok-[a-z]+"

func widening(name string, total int32) request.CreatePartitions {
	return request.CreatePartitions{Topics: []request.MorePartitions{{Name: name, Total: total}}}
}

func TestTopicPolicy(t *testing.T) {
	f := newFleet(t, 3).on(1)
	require.NoError(t, f.alter(editBroker("", strictPolicy))[0])
	for key, requests := range map[string][]request.CreateTopics{
		"topic.policy.name.pattern": {creation("no", 1, 2), creation("ok-a1", 1, 2), creation("not-ok", 1, 2)},
		"topic.policy.min.replication.factor": {
			creation("ok", 1, 1), creation("ok", 1, -1), creation("ok", -1, -1, ids{1}),
		},
		"topic.policy.max.partitions": {
			creation("ok", 3, 2), creation("ok", -1, -1, ids{1, 2}, ids{1, 2}, ids{1, 2}),
		},
	} {
		for _, req := range requests {
			for _, req.ValidateOnly = range []bool{true, false} {
				require.ErrorIs(t, f.ask(req), request.ErrPolicyViolation, "%+v", req)
				require.ErrorContains(t, f.ask(req), key)
			}
		}
	}
	f.must(creation("ok-long", 2, 2))
	require.ErrorIs(t, f.ask(widening("ok-long", 3)), request.ErrPolicyViolation)
	require.ErrorIs(t, f.ask(creation("ok", 1, 0)), request.ErrInvalidReplicas)

	require.ErrorIs(t, f.ask(creation("t", 1, 1)), request.ErrTopicExists, "an older topic keeps working")
	require.NoError(t, f.alter(editT("retention.ms=5"))[0])
	f.must(widening("t", 2))

	require.ErrorContains(t, f.alter(editBroker("", "topic.policy.name.pattern=a("))[0], "regular expression")
	require.ErrorContains(t, f.alter(editBroker("1", "topic.policy.max.partitions=9"))[0], "default cluster level")
}

func TestTopicPolicyExemptions(t *testing.T) {
	strict := func() *fleet {
		f := newFleet(t, 3)
		require.NoError(t, f.alter(editBroker("", strictPolicy))[0])
		return f
	}
	f := strict()
	f.must(creation(cluster.TransactionsTopic, 3, 1))
	f.must(createOld)
	f.must(syncOld(sourceTopic("copy", 3)))
	grown := sourceTopic("copy", 4)
	grown.ID = f.topic("copy").ID
	f.must(syncOld(grown))
	f.must(request.RecoverTopics{
		Topics: []request.RecoveredTopic{{
			RestoredTopic: request.RestoredTopic{ID: cluster.NewTopicID(), Name: "back", Partitions: 3},
		}},
	})
	require.ErrorIs(t, f.ask(configured("claimed", config.MirrorNameKey, "old")), request.ErrInvalidConfig)
	strict().must(attachT(config.AttachFollowed, 0))
}

func TestTopicPolicyFromABrokersFile(t *testing.T) {
	f := newFleet(t, 2)
	strict, _, err := config.ParseBroker(map[string]string{"topic.policy.max.partitions": "2"})
	require.NoError(t, err)
	f.machine(3).Defaults = strict.SharedDefaults()
	f.join(3)
	require.ErrorIs(t, f.ask(creation("t", 3, 1)), request.ErrPolicyViolation,
		"it does not matter which node is the controller")
}

func TestALongNamePattern(t *testing.T) {
	f := newFleet(t, 1)
	require.NoError(t,
		f.alter(editBroker("", "topic.policy.name.pattern="+strings.Repeat("team[.][a-z]+|", 2000)+"ok"))[0])
	f.must(creation("ok", 1, 1))
	require.Less(t, len(f.ask(creation("no", 1, 1)).Error()), 200)
	require.Less(t, testing.AllocsPerRun(1, func() { f.c.topicPolicy() }), 1000.0, "the pattern is not compiled again")

	require.NoError(t, f.alter(editBroker("", "topic.policy.name.pattern=no"))[0])
	f.must(creation("no", 1, 1))
	require.NoError(t, f.alter(editBroker("", "topic.policy.name.pattern"))[0])
	f.must(creation("any", 1, 1))
}

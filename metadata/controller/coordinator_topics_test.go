package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func forEachCoordinatorTopic(t *testing.T, run func(t *testing.T, f *fleet, name string)) {
	for _, name := range []string{cluster.OffsetsTopic, cluster.TransactionsTopic} {
		t.Run(name, func(t *testing.T) { run(t, newFleet(t, 1), name) })
	}
}

func TestCoordinatorTopicsGetPartitionsOnlyByForce(t *testing.T) {
	forEachCoordinatorTopic(t, func(t *testing.T, f *fleet, name string) {
		f.must(creation(name, 2, 1))
		grow := request.CreatePartitions{Topics: []request.MorePartitions{{Name: name, Total: 2}}, GuardCoordinators: true}
		require.ErrorIs(t, f.ask(grow), request.ErrInvalidPartitions, "as for any topic")
		grow.Topics[0].Total = 3
		for _, grow.ValidateOnly = range []bool{true, false} {
			require.ErrorIs(t, f.ask(grow), request.ErrInvalidRequest)
		}
		require.Len(t, f.topic(name).Partitions, 2)
		grow.GuardCoordinators = false // as from the CLI, or from any client through a broker of release 0.14
		f.must(grow)
		require.Len(t, f.topic(name).Partitions, 3)
	})
}

func TestCoordinatorTopicsStayCompacted(t *testing.T) {
	forEachCoordinatorTopic(t, func(t *testing.T, f *fleet, name string) {
		f.must(creation(name, 1, 1))
		alter := func(replace bool, ops ...request.ConfigOp) request.AlterConfigs {
			return request.AlterConfigs{
				Resources:         []request.AlterConfig{{Kind: request.TopicResource, Name: name, Ops: ops, Replace: replace}},
				GuardCoordinators: true,
			}
		}
		policy := func(op request.ConfigOpKind, value string) request.ConfigOp {
			return request.ConfigOp{Key: cleanupPolicyKey, Op: op, Value: value}
		}
		other := request.ConfigOp{Key: "max.message.bytes", Value: "8000000"}
		compact, deletes := policy(request.ConfigSet, "compact"), policy(request.ConfigSet, "delete")

		for _, refused := range []request.AlterConfigs{
			alter(true, other),
			alter(false, deletes),
			alter(false, policy(request.ConfigSet, "compact,delete")),
			alter(false, policy(request.ConfigDelete, "")),
			alter(false, policy(request.ConfigAppend, "delete")),
			alter(false, policy(request.ConfigSubtract, "compact")),
		} {
			err := f.ask(refused)
			require.ErrorIs(t, err, request.ErrInvalidConfig, "%+v", refused)
			require.Equal(t, map[string]string{cleanupPolicyKey: "compact"}, f.topic(name).Configs)
		}
		require.ErrorContains(t, f.ask(alter(true, other)), "Include that setting in the request")
		f.must(alter(true, other, compact))
		f.must(alter(false, other))

		forced := alter(false, deletes)
		forced.GuardCoordinators = false
		f.must(forced)
		f.must(alter(false, deletes)) // it changes nothing
		f.must(alter(false, request.ConfigOp{Key: "retention.ms", Value: "-1"}))
		f.must(alter(false, compact))
	})
}

func TestNoBrokerDefaultEndsTheCoordinatorsCompaction(t *testing.T) {
	for _, broker := range []string{"", "1"} {
		forEachCoordinatorTopic(t, func(t *testing.T, f *fleet, name string) {
			f.must(creation(name, 1, 1))
			f.must(request.AlterConfigs{
				Resources: []request.AlterConfig{edit(request.TopicResource, name, cleanupPolicyKey)},
			})
			require.NoError(t, f.alter(editBroker(broker, "log.retention.ms=9000"))[0], "the policy stays as it is")
			require.NoError(t, f.alter(editBroker(broker, "log.cleanup.policy=compact"))[0], "a repair")

			omitting := editBroker(broker, "log.retention.ms=8000")
			omitting.Replace = true
			for _, refused := range []request.AlterConfig{
				omitting,
				editBroker(broker, "log.cleanup.policy"),
				editBroker(broker, "log.cleanup.policy=delete"),
				editBroker(broker, "log.cleanup.policy=compact,delete"),
			} {
				err := f.alter(refused)[0]
				require.ErrorIs(t, err, request.ErrInvalidConfig, "%+v", refused)
				require.ErrorContains(t, err, "topic alter "+name+" --config cleanup.policy=compact")
			}
			remedy := edit(request.TopicResource, name, "cleanup.policy=compact")
			require.Equal(t, []error{nil, nil}, f.alter(omitting, remedy))
		})
	}
}

func TestAClientCreatesCoordinatorTopicsOnlyCompacted(t *testing.T) {
	forEachCoordinatorTopic(t, func(t *testing.T, f *fleet, name string) {
		r := creation(name, 1, 1)
		r.Topics[0].Configs = map[string]string{cleanupPolicyKey: "delete"}
		require.ErrorIs(t, f.ask(r), request.ErrInvalidConfig)
		r.Topics[0].Configs = nil
		f.must(r)
		require.Equal(t, "compact", f.topic(name).Configs[cleanupPolicyKey])
	})
}

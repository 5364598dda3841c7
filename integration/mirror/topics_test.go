package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/broker/mirror"
)

func (s side) config(topic, key string) string {
	described, err := s.admin.DescribeTopicConfigs(s.t.Context(), topic)
	require.NoError(s.t, err)
	for _, c := range described[0].Configs {
		if c.Key == key {
			return c.MaybeValue()
		}
	}
	return ""
}

func TestTopicsFollowTheSource(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1, "log.retention.ms=123456789"), start(t, 1)
	source.CreateTopic("orders", 1, 1)
	source.CreateTopic("orders-2", 1, 1)
	source.Write("orders", 0, "a")
	here.create(source, "--topics orders|new")
	require.Len(t, here.awaitTopic("orders", mirror.TopicCaughtUp).Topics, 1)
	require.Equal(t, "123456789", here.config("orders", "retention.ms"), "the source's default")

	source.CreateTopic("new", 2, 1)
	_, err := source.admin.AlterTopicConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "orders")
	require.NoError(t, err)
	_, err = source.admin.UpdatePartitions(t.Context(), 3, "orders")
	require.NoError(t, err)
	source.Write("orders", 2, "b")
	here.awaitCopy(source, "new")
	here.awaitCopy(source, "orders")
	require.Equal(t, "-1", here.config("orders", "retention.ms"))

	here.run("mirror delete old")
	here.awaitTopic("orders", mirror.TopicDetached)
	here.requireReadOnly("orders")
	here.refuses("mirror promote old --execute", "mirror failover")
	here.run("mirror failover old --topic new --execute")
	here.Write("new", 0, "a")
	source.Write("orders", 0, "c")
	here.create(source, "--exclude new")
	here.awaitCopy(source, "orders")
	here.refuses("mirror alter old --acls", "authorizer.class.name")
}

func TestARecreatedTopicStops(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "a", "b")
	source.commit("shop", "orders", 2)
	here.create(source, "")
	here.awaitGroup("shop", mirror.GroupEqual)

	_, err := source.admin.DeleteTopic(t.Context(), "orders")
	require.NoError(t, err)
	source.CreateTopic("orders", 2, 1)
	source.Write("orders", 0, "x", "y", "z")
	source.commit("shop", "orders", 1)
	require.Len(t, here.awaitTopic("orders", mirror.TopicStopped).Topics[0].Partitions, 1)
	require.True(t, here.promotion(1, "promote old --execute").Final)
	require.Equal(t, []string{"a", "b"}, here.Read("orders", 0, 2))
	require.EqualValues(t, 2, here.committed("shop", "orders").At)

	_, err = here.admin.DeleteTopic(t.Context(), "orders")
	require.NoError(t, err)
	here.awaitCopy(source, "orders")
	here.awaitGroup("shop", mirror.GroupEqual)
	require.EqualValues(t, 1, here.committed("shop", "orders").At)
}

func TestAMirrorOutlivesTheDrainOfItsCoordinator(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 3)
	here.Add(nil)
	here.Start(4)
	source.CreateTopic("orders", 4, 1)
	write := func() {
		for p := range int32(4) {
			source.Write("orders", p, "a")
		}
	}
	write()
	here.create(source, "")
	here.awaitCopy(source, "orders")
	here.run("cluster drain 1")
	write()
	require.Zero(t, here.Node(1).Stop())
	source.CreateTopic("new", 1, 1)
	source.commit("shop", "orders", 2)
	here.awaitCopy(source, "orders")
	here.awaitTopic("new", mirror.TopicCaughtUp)
	here.awaitGroup("shop", mirror.GroupEqual)
}

package console_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestTheConsoleGuardsKeysAndReaders(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "users")
	c.CreateTopic(topic, 3, 3, "cleanup.policy=compact")
	var input string
	for _, key := range kit.Numbered("user", 30) {
		input += key + "=old\n"
	}
	_, stderr, code := c.Node(1).CLI(input, "produce", topic, "--key-separator", "=", "--partitioner", "crc32")
	require.Zero(t, code, stderr)

	b := browse(t, c.Node(2))
	write := func(key string) {
		b.Open("/console/produce?topic=" + topic)
		b.Fill("[name=key]", key)
		b.Fill("[name=value]", "new")
		b.Follow(".fields .primary")
	}
	for _, key := range kit.Numbered("user", 3) {
		write(key)
		b.See(".notice.ok")
		partitions := cli(t, c, "consume", topic, "--search", key, "--in", "exact", "--exit-at-end", "-f", "%p")
		require.Equal(t, partitions[:1]+partitions[:1], partitions)
	}

	b.Open("/console/topic/configs?name=" + topic)
	b.Fill("[name=partitions]", "4")
	b.Follow("button", "Review changes")
	b.See("form", "Most keys would move", "--force")
	b.Fill("[name=confirm]", topic)
	b.Follow("button", "Apply")
	b.See(".notice.ok")
	require.Contains(t, describedTopic(c, topic), "partition 3 ")
	write("any")
	b.See(".problem", "no known hash", "--partitioner")

	reader := c.Client(kgo.ConsumerGroup(topic+"-billing"), kgo.ConsumeTopics(topic))
	defer reader.Close()
	require.NoError(t, reader.PollFetches(t.Context()).Err())
	b.Open("/console/topic/delete?name=" + topic)
	b.See("form", "These groups are running", topic+"-billing")
}

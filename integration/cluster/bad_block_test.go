package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// zeroBlock overwrites 200 bytes of the segment with that base offset.
func (p placed) zeroBlock(node int32, topic string, base, position int64) {
	f, err := os.OpenFile(filepath.Join(p.folder(node, topic), fmt.Sprintf("%020d.log", base)), os.O_WRONLY, 0)
	require.NoError(p.t, err)
	_, err = f.WriteAt(make([]byte, 200), position)
	require.NoError(p.t, errors.Join(err, f.Close()))
}

// secondBatchPosition returns where the first batch of a replica's first segment ends.
func (p placed) secondBatchPosition(node int32, topic string) int64 {
	data, err := os.ReadFile(filepath.Join(p.folder(node, topic), fmt.Sprintf("%020d.log", 0)))
	require.NoError(p.t, err)
	return 12 + int64(binary.BigEndian.Uint32(data[8:]))
}

func TestBadBlocks(t *testing.T) {
	c := startPlaced(t)
	twoBatches := map[string]string{"internal.segment.bytes": "2500", "compression.type": "uncompressed"}
	twoBatches["remote.storage.enable"] = "false"
	c.create("each", twoBatches, 1, 2, 3)
	c.create("only", twoBatches, 3)
	var values []string
	for i := range 7 {
		values = append(values, strings.Repeat(fmt.Sprint(i), 1000))
		c.Write("each", 0, values[i])
		c.Write("only", 0, values[i])
	}

	// Each replica has another bad block. Only checksums show those of the followers.
	c.zeroBlock(1, "each", 0, 0)
	c.zeroBlock(2, "each", 0, 1500)
	c.zeroBlock(3, "each", 4, 300)
	require.Equal(t, values, c.Read("each", 0, len(values)))
	for node := int32(1); node <= 3; node++ {
		for _, value := range values {
			kit.Eventually(
				t,
				kit.ClusterTimeout,
				"the replica is healed",
				func() bool { return c.stores(node, "each", value) },
			)
		}
	}
	c.AwaitInSync("each")

	c.zeroBlock(3, "only", 0, 0)
	c.Client(kgo.ConsumeTopics("only"))
	const trim = "topic trim only --partition 0 --before 1 --execute"
	namesTheTrim := func() bool {
		stdout, _, code := c.Node(1).CLI("", "cluster", "status", "--check")
		return code == 1 && strings.Contains(stdout, trim)
	}
	kit.Eventually(t, kit.ClusterTimeout, "the check names the trim", namesTheTrim)
	c.Node(3).Restart(false)
	c.Write("only", 0, "more")
	kit.Eventually(t, kit.ClusterTimeout, "the check names the trim after a restart", namesTheTrim)
	_, stderr, code := c.Node(1).CLI("", strings.Fields(trim)...)
	require.Zero(t, code, stderr)
	require.Equal(t, append(values[1:], "more"), c.Read("only", 0, len(values)))
	kit.Eventually(t, kit.ClusterTimeout, "the check passes", func() bool {
		_, _, code := c.Node(1).CLI("", "cluster", "status", "--check")
		return code == 0
	})
}

func TestRemediesForABadBlockThatIsNotHealed(t *testing.T) {
	c := startPlaced(t)
	configs := map[string]string{
		"internal.segment.bytes": "2500", "compression.type": "uncompressed", "remote.storage.enable": "false",
		"min.insync.replicas": "1",
	}
	c.create("both", configs, 1, 2)
	c.create("one", configs, 1, 2)
	c.create("moved", configs, 1)
	c.create("twice", configs, 1, 2)
	var values []string
	for i := range 3 {
		values = append(values, strings.Repeat(fmt.Sprint(i), 1000))
		for _, topic := range []string{"both", "one", "moved", "twice"} {
			c.Write(topic, 0, values[i])
		}
	}
	run := func(line string) {
		_, stderr, code := c.Node(3).CLI("", strings.Fields(line)...)
		require.Zero(t, code, stderr)
	}
	awaitAdvice := func(topic, pattern string) (groups []string) {
		reader := c.Client(kgo.ConsumeTopics(topic))
		defer reader.Close()
		kit.Eventually(t, kit.ClusterTimeout, pattern, func() bool {
			status, _, _ := c.Node(3).CLI("", "cluster", "status")
			groups = regexp.MustCompile(topic + `-0: offsets \d to \d are damaged.*` + pattern).FindStringSubmatch(status)
			return groups != nil
		})
		return groups
	}

	c.zeroBlock(1, "both", 0, 0)
	c.zeroBlock(2, "both", 0, 0)
	run(awaitAdvice("both", "Only if no replica is sound, run `strandline (topic trim both .*?)`")[1])
	require.Equal(t, values[1:], c.Read("both", 0, len(values)-1))

	// A trim would take the first record too. The salvage needs a sole replica, whether the other is unfinished or damaged.
	const salvage = "`strandline (topic reassign .*?)`. Then stop this broker, run `strandline (segment salvage .*?)`"
	secondBatch := c.secondBatchPosition(1, "moved")
	c.zeroBlock(1, "moved", 0, secondBatch)
	run("topic reassign moved --partition 0 --replicas 2")
	moved := awaitAdvice("moved", "So cancel the move.*"+salvage)
	c.zeroBlock(1, "twice", 0, secondBatch)
	c.zeroBlock(2, "twice", 0, secondBatch)
	twice := awaitAdvice("twice", "Only if no replica is sound, make this the only replica with "+salvage)
	run(moved[1])
	run(twice[1])
	require.Zero(t, c.Node(1).Stop())
	for _, command := range []string{moved[2], twice[2]} {
		_, stderr, code := kit.Run(kit.Binary(t), strings.Fields(command)...)
		require.Zero(t, code, stderr)
	}
	c.Start(1)
	for _, topic := range []string{"moved", "twice"} {
		run("topic reassign " + topic + " --partition 0 --replicas 1,2")
		c.AwaitInSync(topic)
		require.Equal(t, []string{values[0], values[2]}, c.Read(topic, 0, 2))
	}

	c.AwaitInSync("one")
	require.Zero(t, c.Node(2).Stop())
	c.zeroBlock(1, "one", 0, 0)
	awaitAdvice("one", "start its broker, list it first with topic reassign, and restart the leader")
	c.Start(2)
	run("topic reassign one --partition 0 --replicas 2,1")
	c.Node(1).Restart(false)
	require.Equal(t, values, c.Read("one", 0, len(values)))
}

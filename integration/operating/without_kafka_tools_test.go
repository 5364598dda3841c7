package operating

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func TestConfigsFeaturesAndMovesNeedNoKafkaTools(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, nil)
	dirs := []string{t.TempDir(), t.TempDir()}
	c.Node(2).Set("log.dirs", strings.Join(dirs, ","))
	c.Start()
	run := func(want int, line string) string {
		t.Helper()
		stdout, stderr, code := c.Node(1).CLI("", strings.Fields(line)...)
		require.Equal(t, want, code, "%s: %s", line, stderr)
		return stdout + stderr
	}
	shows := func(line, pattern string) {
		t.Helper()
		wanted := regexp.MustCompile(pattern)
		kit.Eventually(t, kit.ClusterTimeout, line+" shows "+pattern, func() bool {
			return wanted.MatchString(run(0, line))
		})
	}

	run(0, "cluster config set log.retention.ms=7000000 log.cleanup.policy=compact,delete")
	run(0, "cluster config set log.retention.ms=8000000 --node 2")
	shows("cluster config list --changed", `7000000 +cluster +1,3\nlog.retention.ms +8000000 +node +2\n`)
	run(0, "cluster config unset log.retention.ms --node 2")
	shows("cluster config list log.retention.ms --node 2 -o json", `"value":"7000000","source":"cluster","nodes":\[2\]`)
	run(0, "cluster config unset log.cleanup.policy")
	shows("cluster config list", `log.cleanup.policy +delete +default +1,2,3`)
	require.Contains(t, run(0, "cluster config set num.io.threads=9"), "has no effect")
	require.Contains(t, run(1, "cluster config set retention.ms=1"), "did you mean log.retention.ms")
	require.Contains(t, run(1, "cluster config unset log.retentoin.ms"), "did you mean log.retention.ms")
	require.Contains(t, run(1, "cluster config set node.id=5"), "dynamically")
	require.Contains(t, run(1, "cluster config list --node 9"), "not a running broker")
	run(2, "cluster config set log.retention.ms")
	run(2, "cluster config unset")

	require.Contains(t, run(1, "cluster feature set strandline.version=4"), "cannot be lowered")
	require.Contains(t, run(1, "cluster feature set transaction.version=1"), "downgrade")
	run(0, "cluster feature set transaction.version=1 --downgrade")
	shows("cluster feature list", `(?s)strandline.version +10 .*transaction.version +1 `)

	awaitReplicas := func(want ...int32) {
		t.Helper()
		c.Await("the replicas have changed", func(m *kmsg.MetadataResponse) bool {
			return slices.Equal(kit.PartitionsOf(m, "t")[0].Replicas, want)
		})
	}
	c.CreateTopic("t", 1, 1)
	c.Write("t", 0, "kept")
	run(2, "topic reassign t --replicas 2")
	run(1, "topic reassign t --partition 0 --replicas 9")
	run(0, "topic reassign t --partition 0 --replicas 2,1 --rate 10MiB")
	awaitReplicas(2, 1)
	c.AwaitInSync("t")
	for _, dir := range dirs {
		run(0, "topic reassign t --partition 0 --node 2 --log-dir "+dir)
		kit.Eventually(t, kit.ClusterTimeout, "the replica is in "+dir, func() bool {
			found, _ := filepath.Glob(filepath.Join(dir, "t-0"))
			return len(found) == 1
		})
	}
	require.Zero(t, c.Node(3).Stop())
	shows("cluster config list node.id", `2\n$`)
	run(0, "topic reassign t --partition 0 --replicas 2,1,3")
	shows("topic reassign t --cancel", "t-0 keeps its old replicas")
	awaitReplicas(2, 1)
	require.Equal(t, []string{"kept"}, c.Read("t", 0, 1))
}

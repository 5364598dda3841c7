package disks

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestANodeThatItsDiskStopsSaysWhy(t *testing.T) {
	t.Parallel()
	reasons := map[string]string{"metadata.log.dir": "metadata.log.dir has failed"}
	if kit.AllCases() {
		reasons["log.dirs"] = "every log directory has failed"
	}
	for key, reason := range reasons {
		t.Run(key, func(t *testing.T) {
			bad := kit.NewDisk(t, 64*mib)
			c := kit.NewCluster(t, 3, map[string]string{"disk.reserved.bytes": "1000000"})
			c.Node(1).Set(key, filepath.Join(bad.Path, "data"))
			c.Start()
			defer c.KillAll() // before the disk is unmounted
			c.CreateTopic("t", 1, 3, "flush.messages=1")
			c.Write("t", 0, "before")
			c.AwaitInSync("t")
			says := func(command, pattern string) {
				t.Helper()
				kit.Eventually(t, kit.ClusterTimeout, command+" says "+pattern, func() bool {
					out, _, _ := c.Node(2).CLI("", strings.Fields(command)...)
					return regexp.MustCompile(pattern).MatchString(out)
				})
			}

			bad.Break()
			c.Client().Produce(t.Context(), &kgo.Record{Topic: "t"}, nil)
			require.Equal(t, 1, c.Node(1).Wait(kit.ClusterTimeout))
			cause := reason + ".*(read-only file system|input/output error)"
			says("cluster status", "Not healthy: node 1: it stopped because of an error: "+cause+".*\n *Mend that cause")
			says("cluster events --node 1", "stops because of an error.*"+cause)
			says("doctor", "(?s)node-is-down.*"+cause)

			bad.Repair()
			c.Start(1)
			c.AwaitInSync("t")
			require.Zero(t, c.Node(1).Stop())
			says("cluster status", "node 1 is fenced.\n *Start it")
		})
	}
}

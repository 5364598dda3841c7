package replicas

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// The metadata goes back to before the first upload, and the disk lacks the segments that were evicted since.
func TestAStaleCatalogNeitherRaisesTheLogStartNorShowsALoss(t *testing.T) {
	for _, stop := range []func(*node){(*node).stop, (*node).kill} {
		synctest.Test(t, func(t *testing.T) {
			fs, ctl, remote := disktest.NewCrash(1), newController(t), &tier{}
			n := tieredNode(t, fs, ctl, remote)
			tp := cluster.TopicPartition{Topic: ctl.create("t", 1, map[string]string{
				"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "2200",
			})}
			synctest.Wait()
			for range 9 {
				n.produceAt(tp.Topic, time.Now())
			}
			remote.set(4)
			pass()
			require.Positive(t, n.get(tp.Topic, 0).Status().LocalLogStartOffset)
			stop(n)

			ctl = ctl.fork(t)
			ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel}, command.NodeRegistered{})
			ctl.place(tp, self, self, peer)
			n = tieredNode(t, fs, ctl, &tier{}, func(c *Config) {
				c.Withheld = func(cluster.TopicPartition) *hold.Hold { return &hold.Hold{Reason: "by the test"} }
			})
			require.Zero(t, n.get(tp.Topic, 0).LogStartOffset())
			require.Empty(t, n.m.IncompleteReplicas())
			require.NotContains(t, n.log.String(), "records are missing")
			n.stop()
		})
	}
}

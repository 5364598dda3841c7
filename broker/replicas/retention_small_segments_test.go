package replicas

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/cleaner"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// sealSegments adds segments of one record to a topic's first partition.
func (n *node) sealSegments(topic cluster.TopicID, count int) {
	synctest.Wait()
	for range count {
		n.produceAt(topic, time.Now())
		require.NoError(n.t, n.get(topic, 0).Roll())
		synctest.Wait()
	}
}

func TestFilesDoNotGrowWithAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctl, remote := newController(t), &tier{}
		n := tieredNode(t, disktest.NewCrash(1), ctl, remote)
		defer n.stop()
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true"})
		filesAfter := func(uploads int) int {
			n.sealSegments(topic, uploads)
			remote.set(n.get(topic, 0).LogEndOffset())
			pass()
			return len(list(t, n.fs, "/data/logs/t-0"))
		}
		young := filesAfter(cleaner.SmallSegmentsMax + 1)
		require.InDelta(t, filesPerSegment*cleaner.SmallSegmentsMax, young, 10)
		require.Equal(t, young, filesAfter(smallSegmentsPerStep+10))
		require.Zero(t, n.get(topic, 0).LogStartOffset())
	})
}

func TestSmallSegmentsHoldUpNoOtherRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctl, remote := newController(t), &tier{}
		n := tieredNode(t, disktest.NewCrash(1), ctl, remote)
		defer n.stop()
		storeAnswers := make(chan struct{})
		n.m.Retention.recheck = func(ctx context.Context, _ cluster.TopicPartition, _, _ cluster.Offset) {
			select {
			case <-storeAnswers:
			case <-ctx.Done():
			}
		}
		quiet := ctl.create("quiet", 1, map[string]string{"remote.storage.enable": "true"})
		n.sealSegments(quiet, cleaner.SmallSegmentsMax+1)
		remote.set(cleaner.SmallSegmentsMax + 1)
		pass()
		remote.mu.Lock()
		remote.known = false // the next topic is not in the catalog
		remote.mu.Unlock()
		busy := ctl.create("busy", 1, map[string]string{"retention.ms": "1000"})
		n.sealSegments(busy, 1)
		pass()
		require.EqualValues(t, 1, n.get(busy, 0).LocalLogStartOffset())
		require.Zero(t, n.get(quiet, 0).LocalLogStartOffset(), "the store is asked first")
		remote.set(cleaner.SmallSegmentsMax + 1)
		close(storeAnswers)
		pass()
		require.EqualValues(t, 1, n.get(quiet, 0).LocalLogStartOffset())
	})
}

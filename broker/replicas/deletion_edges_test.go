package replicas

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
)

func TestADeletedTopicsFolderGoesOnceTheImageHasTheRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		ctl := newController(t)
		n := startNode(t, fs, ctl, nil, "/data/logs")
		n.activate()
		topic := ctl.create("t", 1, nil)
		synctest.Wait()
		n.produce(topic, 0, 1)
		n.stop()
		ctl.apply(command.TopicDeleted{Topic: topic})

		n = startNode(t, fs, ctl, nil, "/data/logs")
		defer n.stop()
		n.m.Activate(cluster.BrokerEpoch(ctl.Image().Index() + 1))
		synctest.Wait()
		require.True(t, exists(fs, "/data/logs/t-0"), "the image may be too old to know the topic")
		ctl.register()
		synctest.Wait()
		n.m.removeExpiredFolders(time.Now())
		for _, name := range list(t, fs, "/data/logs") {
			require.NotRegexp(t, "^t-0", name)
		}
	})
}

func TestEvictionStopsAtExactlyTheSpaceThatIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spare atomic.Int64
		spare.Store(1 << 30)
		ctl := newController(t)
		remote := &tier{}
		n := tieredNode(t, tableDisk{disktest.NewCrash(1), &spare}, ctl, remote)
		defer n.stop()
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true"})
		synctest.Wait()
		p := n.get(topic, 0)
		for range 3 {
			n.keys(topic, "a")
			require.NoError(t, p.Roll())
		}
		remote.set(3)
		pass() // measures the disk
		reserve := n.m.cfg.Broker.DiskReservedBytes
		room := spare.Load() - p.LocalBytes() - reserve
		n.m.Space.MakeRoom("/data/cache", room)
		require.Zero(t, p.LocalLogStartOffset())
		n.m.Space.MakeRoom("/data/cache", room+1)
		require.EqualValues(t, 1, p.LocalLogStartOffset())

		spare.Store(reserve + reserve/2 + p.LocalBytes()/2) // one of the two equal segments must go
		pass()
		require.EqualValues(t, 2, p.LocalLogStartOffset())
	})
}

func TestMakeRoomDoesNotWaitForLocalRetention(t *testing.T) {
	for _, key := range []string{"local.retention.ms", "local.retention.bytes"} {
		synctest.Test(t, func(t *testing.T) {
			var spare atomic.Int64
			spare.Store(1 << 30)
			ctl := newController(t)
			remote := &tier{}
			n := tieredNode(t, tableDisk{disktest.NewCrash(1), &spare}, ctl, remote)
			defer n.stop()
			topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true", key: "1"})
			n.sealSegments(topic, 3)
			p := n.get(topic, 0)
			pass() // measures the disk
			remote.set(2)
			_, _, err := p.TrimLocal(t.Context(), 1)
			require.NoError(t, err)
			room := spare.Load() - p.LocalBytes() - n.m.cfg.Broker.DiskReservedBytes
			n.m.Space.MakeRoom("/data/cache", room)
			require.EqualValues(t, 1, p.LocalLogStartOffset(), "the removed segment's file makes enough room")
			n.m.Space.MakeRoom("/data/cache", spare.Load())
			require.EqualValues(t, 2, p.LocalLogStartOffset(), "only uploaded segments go")
		})
	}
}

package replicas

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

const (
	week = 7 * 24 * time.Hour
	year = 365 * 24 * time.Hour
	// twoDays is the most log.retention.hours under which records with old timestamps expire as soon as they are written.
	twoDays = "48"
)

// registerPeer registers a broker that runs no replica, with the given file and the highest level that it supports.
func (c *controller) registerPeer(id cluster.BrokerID, level cluster.FeatureLevel, file map[string]string) {
	if !c.Image().Clustered() {
		c.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel}, command.NodeRegistered{})
	}
	b := brokerConfig(c.t, file)
	c.apply(command.BrokerRegistered{
		ID:          id,
		Incarnation: cluster.NewIncarnationID(),
		Features:    map[string]request.FeatureRange{image.VersionFeature: {Min: 1, Max: level}},
		Defaults:    b.SharedDefaults(),
	})
	synctest.Wait()
}

func TestATopicInheritsTheLongestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctl := newController(t)
		n := tieredNode(t, disktest.NewCrash(1), ctl, &tier{}, func(c *Config) {
			c.Broker = brokerConfig(t, map[string]string{"log.retention.bytes": "5000"})
		})
		defer n.stop()
		const tiered = "remote.storage.enable"
		inherits := ctl.create("inherits", 1, map[string]string{tiered: "true"})
		ownKey := ctl.create("own", 1, map[string]string{tiered: "true", "retention.ms": "1000"})
		untiered := ctl.create("untiered", 1, map[string]string{tiered: "false"})
		uncopied := ctl.create("uncopied", 1, map[string]string{tiered: "true", "remote.log.copy.disable": "true"})
		requireLimits := func(topic cluster.TopicID, age time.Duration, bytes int64) {
			t.Helper()
			synctest.Wait()
			require.Equal(t, age, n.get(topic, 0).Settings().RetentionTime)
			require.Equal(t, bytes, n.get(topic, 0).Settings().RetentionBytes)
		}

		ctl.registerPeer(2, 6, nil)
		requireLimits(inherits, week, 5000) // that release does not register its file

		ctl.registerPeer(2, image.BaseLevel, map[string]string{"log.retention.hours": "1"})
		ctl.registerPeer(3, image.BaseLevel, map[string]string{
			"log.retention.hours": "8760",
			"log.retention.bytes": "1",
		})
		requireLimits(inherits, year, config.Unlimited)
		require.Equal(t, week, n.get(inherits, 0).Settings().LocalRetentionTime)
		require.EqualValues(t, 5000, n.get(inherits, 0).Settings().LocalRetentionBytes)
		requireLimits(ownKey, time.Second, config.Unlimited)
		requireLimits(untiered, year, 5000)
		requireLimits(uncopied, year, 5000)

		second, _ := ctl.Image().Broker(2)
		ctl.apply(command.BrokerUnregistered{ID: 2, Epoch: second.Epoch})
		requireLimits(inherits, year, 5000)
		ctl.registerPeer(3, image.BaseLevel, map[string]string{"log.retention.ms": "-1", "log.retention.bytes": "1"})
		requireLimits(inherits, config.Forever, 5000)

		set := command.ChangesBetween(nil, map[string]string{"log.retention.ms": "2000"})
		ctl.apply(command.ConfigsChanged{Kind: request.BrokerResource, Broker: cluster.NoBroker, Changes: set})
		requireLimits(inherits, 2*time.Second, 5000)
	})
}

// stampedCatalog knows only the highest timestamp in the tier.
type stampedCatalog struct {
	watch.Catalog
	newest *atomic.Int64
}

func (c stampedCatalog) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return catalog.Summary{MaxTimestamp: c.newest.Load()}, true
}

func TestTheLongestRetentionYieldsOnlyToFailingUploadsOnALowDisk(t *testing.T) {
	for _, last := range []string{"uploads fail", "the disk is low", "a follower is full", "the tier has expired"} {
		synctest.Test(t, func(t *testing.T) {
			var spare, newest atomic.Int64
			spare.Store(1 << 30)
			newest.Store(time.Now().UnixMilli())
			ctl, remote, uploader := newController(t), &tier{}, &idleUploader{}
			n := tieredNode(
				t,
				tableDisk{disktest.NewCrash(1), &spare},
				ctl,
				remote,
				func(c *Config) {
					c.Uploader = uploader
					c.Broker = brokerConfig(t, map[string]string{"log.retention.hours": twoDays})
				},
			)
			defer n.stop()
			n.m.Retention.catalog = func() watch.Catalog { return stampedCatalog{newest: &newest} }
			ctl.registerPeer(2, image.BaseLevel, map[string]string{"log.retention.hours": "8760"})
			topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true"})
			synctest.Wait()
			p, old := n.get(topic, 0), time.Now().Add(-2*week)
			for _, at := range []time.Time{old, old, time.Now()} {
				n.produceAt(topic, at)
				require.NoError(t, p.Roll())
			}
			remote.set(1)
			conditions := map[string]func(){
				"uploads fail":         func() { uploader.fails.Store(true) },
				"the disk is low":      func() { spare.Store(n.m.Space.mirrorPauseThreshold() - 1) },
				"the tier has expired": func() { newest.Store(old.UnixMilli()) },
			}
			if last == "a follower is full" {
				delete(conditions, "the disk is low")
				conditions[last] = func() { n.m.Retention.NoteFullReplica(p.TopicPartition()) }
			}
			for name, bringAbout := range conditions {
				if name != last {
					bringAbout()
				}
			}
			pass()
			require.Zero(t, p.LogStartOffset(), last)

			conditions[last]()
			pass()
			require.EqualValues(t, 2, p.LogStartOffset(), last)
			require.Regexp(t, "WARN.*before their upload.*another broker's is longer", n.log.String())
		})
	}
}

func TestAnUntieredTopicFallsBackOnlyToAWrittenRetention(t *testing.T) {
	written := map[string]string{"log.retention.hours": twoDays}
	longer := map[string]string{"log.retention.hours": "8760"}
	compacts := map[string]string{"log.cleanup.policy": "compact", "log.retention.hours": twoDays}
	for name, c := range map[string]struct {
		own, other map[string]string
		keptFor    string
	}{
		"a written value":      {written, longer, ""},
		"the built-in default": {nil, longer, "log.retention.ms of broker 2"},
		"another policy":       {written, compacts, "log.cleanup.policy of broker 2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs, ctl := &fillableDisk{FS: disktest.NewCrash(1)}, newController(t)
			n := startNode(t, fs, ctl, c.own, "/data/logs")
			defer n.kill()
			n.m.Retention.catalog = func() watch.Catalog { return stampedCatalog{newest: new(atomic.Int64)} }
			n.activate()
			ctl.registerPeer(2, image.BaseLevel, c.other)
			topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "false"})
			synctest.Wait()
			p := n.get(topic, 0)
			for _, at := range []time.Time{time.Now().Add(-2 * week), time.Now()} {
				n.produceAt(topic, at)
				require.NoError(t, p.Roll())
			}
			pass()
			require.Zero(t, p.LogStartOffset(), name)

			fs.full.Store(true)
			pass()
			if c.keptFor == "" {
				require.EqualValues(t, 1, p.LogStartOffset())
				require.Regexp(t, "WARN.*cannot return.*another broker's is longer", n.log.String())
				return
			}
			require.Zero(t, p.LogStartOffset(), name)
			require.Regexp(t, "ERROR.*is full.*Retention is paused.*"+c.keptFor, n.log.String())
			require.Regexp(
				t,
				c.keptFor+"; make room.*cluster status.*set the key on that topic, which deletes",
				n.log.String(),
			)
			_, _, err := p.Append(
				partition.AppendRequest{Origin: partition.FromClient, CurrentLeaderEpoch: cluster.NoLeaderEpoch},
			)
			require.ErrorIs(t, err, partition.BelowReserve)
			require.ErrorContains(t, err, c.keptFor)
			_, reasons := n.m.Space.Writable()
			require.Contains(t, reasons[0], c.keptFor)
		})
	}
}

func TestAFollowersFullDiskGetsAPassAtOnce(t *testing.T) {
	for name, peersHours := range map[string]string{"equal files": twoDays, "a stopped broker keeps more": "8760"} {
		synctest.Test(t, func(t *testing.T) {
			ctl := newController(t)
			n := startNode(t, disktest.NewCrash(1), ctl, map[string]string{
				"log.retention.hours": twoDays, "log.initial.task.delay.ms": "3600000",
			}, "/data/logs")
			defer n.kill()
			n.m.Retention.catalog = func() watch.Catalog { return stampedCatalog{newest: new(atomic.Int64)} }
			n.activate()
			ctl.registerPeer(2, image.BaseLevel, map[string]string{"log.retention.hours": peersHours})
			topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "false"})
			synctest.Wait()
			p := n.get(topic, 0)
			for _, at := range []time.Time{time.Now().Add(-2 * week), time.Now()} {
				n.produceAt(topic, at)
				require.NoError(t, p.Roll())
			}
			pass()
			require.Zero(t, p.LogStartOffset(), name)

			n.m.Retention.NoteFullReplica(p.TopicPartition())
			synctest.Wait()
			require.EqualValues(t, 1, p.LogStartOffset(), name)
			require.NotContains(t, n.log.String(), "their upload", "the topic is not tiered")
		})
	}
}

func TestAPassForAFollowersDiskKeepsTheLeadersLocalCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctl, remote := newController(t), &tier{}
		n := tieredNode(t, disktest.NewCrash(1), ctl, remote, func(c *Config) { c.Broker.InitialTaskDelay = time.Hour })
		defer n.stop()
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true", "local.retention.bytes": "1"})
		n.sealSegments(topic, 3)
		remote.set(3)
		p := n.get(topic, 0)
		n.m.Retention.NoteFullReplica(p.TopicPartition())
		pass()
		require.Zero(t, p.LocalLogStartOffset(), "nobody has checked that the store has them")
		time.Sleep(time.Hour)
		pass()
		require.Positive(t, p.LocalLogStartOffset())
	})
}

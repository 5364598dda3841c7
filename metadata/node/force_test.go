package node_test

import (
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/force"
	"strandline/metadata/image"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

// tryForce runs `strandline cluster force-quorum` on a stopped machine.
func (m *machine) tryForce(execute bool, without ...cluster.BrokerID) (*force.Plan, error) {
	t := m.farm.t
	b, _, err := config.ParseBroker(maps.Clone(m.props))
	require.NoError(t, err)
	mesh := peer.New(m.farm.net.Host(m.name), peer.Identity{Node: cluster.BrokerID(b.NodeID)})
	defer mesh.Close()
	cfg := small(node.Config{FS: m.fs, Dir: dir, Broker: b, Mesh: mesh})
	if m.change != nil {
		m.change(&cfg)
	}
	n, err := node.Open(cfg)
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	return n.ForceQuorum(t.Context(), without, execute)
}

// force stops a machine, forces the quorum, and starts the machine with the printed settings.
func (m *machine) force(without ...cluster.BrokerID) *force.Plan {
	m.farm.t.Helper()
	m.stop()
	plan, err := m.tryForce(true, without...)
	require.NoError(m.farm.t, err)
	m.farm.up(m.set(plan.Settings...))
	return plan
}

func (m *machine) refusesForce(text string, without ...cluster.BrokerID) {
	m.farm.t.Helper()
	_, err := m.tryForce(true, without...)
	require.ErrorAs(m.farm.t, err, new(*force.RefusedError))
	require.ErrorContains(m.farm.t, err, text)
}

// withTopic starts the machines, and returns once all have the topic "t".
func (f *farm) withTopic(machines ...*machine) {
	f.up(machines...)
	register(f.t, machines[0].Node)
	create(f.t, machines[0].Node, "t")
	time.Sleep(time.Second)
	synctest.Wait()
}

func (m *machine) hasTopic(name string) bool {
	_, ok := m.Image().Topic(name)
	return ok
}

func TestTheLastVoterLeadsAgainAndItsReplacementsVote(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.withTopic(a, b, c)
		c.stop()
		c.refusesForce("is the controller", 1, 2)
		a.wipe()
		time.Sleep(3 * time.Second)
		c.refusesForce("answers with its metadata", 1, 2)
		c.refusesForce("a majority could still form", 1)
		b.wipe()
		a.spawn()
		b.spawn()
		time.Sleep(time.Minute)
		plan, err := c.tryForce(false, 1, 2)
		require.NoError(t, err)
		require.False(t, plan.Executed)
		require.InDelta(t, 64_000, plan.AgeMs, 5000)

		c.spawn()
		time.Sleep(5 * time.Second)
		require.Contains(t, c.Waiting(), "force-quorum", "a plan or a refusal has changed the quorum")
		c.force(1, 2)
		f.up(a, b)
		time.Sleep(3 * time.Second)
		require.Equal(t, "1 2 3", a.memberList())
		require.True(t, a.hasTopic("t"))
		require.True(t, a.Image().RestoreAwaitsRecovery())
		c.crash()
		require.NoError(t, a.ask(nil))
	})
}

func TestOnlyTheNodeWithTheLatestMetadataIsForced(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		observer := f.add(4)
		f.withTopic(a, b, c, observer)
		c.stop()
		create(t, a.Node, "later")
		time.Sleep(time.Second)
		a.wipe()
		b.wipe()
		observer.stop()
		c.refusesForce("node 4 does not answer", 1, 2)
		observer.spawn()
		time.Sleep(3 * time.Second)
		c.refusesForce("run the command on node 4", 1, 2)

		c.spawn()
		time.Sleep(3 * time.Second)
		plan := observer.force(1, 2)
		f.up(c, a.set(plan.VotersSetting), b.set(plan.VotersSetting))
		time.Sleep(3 * time.Second)
		require.Equal(t, "1 2 3 4", c.memberList())
		require.True(t, c.hasTopic("later"))
		require.NoError(t, c.ask(request.RemoveVoter{Node: 4}))
		require.Equal(t, "1 2 3 (4)", c.memberList())
	})
}

// After a power loss, a node's state can be behind what its logs were written under.
func TestWhatTheLogsHaveSeenCountsAsApplied(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		observer := f.add(4)
		f.withTopic(a, b, c, observer)
		observer.stop()
		f.up(observer)
		c.stop()
		create(t, a.Node, "later")
		time.Sleep(time.Second)
		seen := observer.Image().Index()
		left := observer.fs.CloneSynced()
		a.wipe()
		b.wipe()
		observer.stop()
		observer.fs = left
		observer.change = func(cfg *node.Config) { cfg.Logs = fakeLogs{clustered: true, seen: seen} }
		observer.spawn()
		time.Sleep(3 * time.Second)
		require.False(t, observer.hasTopic("later"))
		c.refusesForce("has later metadata", 1, 2)
	})
}

func TestMetadataThatIsOlderThanItsLogsIsNotForced(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.withTopic(a, b, c)
		a.wipe()
		b.wipe()
		c.stop()
		c.change = func(cfg *node.Config) { cfg.Logs = fakeLogs{clustered: true, seen: 1000} }
		_, err := c.tryForce(true, 1, 2)
		require.ErrorIs(t, err, node.ErrWiped)
		require.NotContains(t, err.Error(), "rejoin", "that needs a controller")
	})
}

func TestTwoGivenUpVotersReturnTogether(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c)
		f.withTopic(a, b, c)
		a.crash()
		b.crash()
		c.force(1, 2)
		a.spawn()
		b.spawn()
		errs := []error{all[0].ended(), all[1].ended()}
		require.NotContains(t, a.log.String()+b.log.String(), "epoch=3", "they have elected a controller")
		for i, err := range errs {
			require.ErrorContains(t, err, "force-quorum")
			all[i].requireRejoin(err)
		}
		require.Equal(t, "1 2 3", c.memberList())
		requireOneState(t, all...)
	})
}

// The old majority is cut off during the force, and goes on with more changes and a higher term.
func TestAnOldMajorityStopsWhenItMeetsTheSurvivor(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c)
		f.withTopic(a, b, c)
		f.net.Cut(a.name, c.name)
		f.net.Cut(b.name, c.name)
		c.force(1, 2)
		for _, name := range []string{"u", "v", "w", "x", "y", "z"} {
			create(t, a.Node, name)
		}
		f.net.RepairAll()
		time.Sleep(30 * time.Second)
		require.NoError(t, all[2].ended())
		errs := []error{all[0].ended(), all[1].ended()}
		for i, err := range errs {
			all[i].requireRejoin(err)
		}
		requireOneState(t, all...)
		require.False(t, a.hasTopic("u"))
	})
}

// The survivor has missed the replacement of both other disks, so it gives up directories that are long gone.
func TestVotersThatTheSurvivorNeverKnewDoNotOverruleIt(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c)
		f.withTopic(a, b, c)
		c.stop()
		old := c.fs.Kill()
		f.up(c)
		for _, m := range []*machine{a, b} {
			m.wipe()
			f.up(m)
			time.Sleep(5 * time.Second)
		}
		require.Equal(t, "1 2 3", a.memberList())
		c.stop()
		c.fs = old
		f.net.Cut(a.name, c.name)
		f.net.Cut(b.name, c.name)
		c.force(1, 2)
		f.net.RepairAll()
		time.Sleep(30 * time.Second)
		require.NoError(t, all[2].ended())
		require.Contains(t, c.log.String(), "without knowing of the forced quorum")

		a.stop() // as that warning says
		time.Sleep(30 * time.Second)
		all[1].requireRejoin(all[1].ended())
		all[0].requireRejoin(a.spawnAndFail())
		requireOneState(t, all...)
	})
}

func (m *machine) spawnAndFail() error {
	defer m.stop()
	return m.spawn().outcome()
}

func TestSoundLogsBesideALostMetadataDiskCountAsDiverged(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		sound := restorables(a)[0]
		f.withTopic(a, b, c)
		clusterID := a.ClusterID()
		a.change = func(cfg *node.Config) {
			cfg.Logs = fakeLogs{clustered: true, seen: 1, ids: []cluster.DirectoryID{{7}}, adopted: &sound.adopted}
		}
		loseMetadataAndRejoin := func() {
			a.crash()
			a.fs, a.logsID = disktest.NewCrash(1), clusterID
			require.NoError(t, disk.EnsureDir(a.fs, dir))
			require.NoError(t, disk.WriteFileAtomic(a.fs, dir+"/rejoin", nil))
			a.spawn()
		}
		b.wipe()
		loseMetadataAndRejoin()
		time.Sleep(3 * time.Second)
		c.force(1, 2)
		f.up(a)
		require.EqualValues(t, 1, sound.adopted.Load())

		submit[request.BrokerRegistered](t, a.Node, registrationOfNode1(image.SupportedFeatures()))
		loseMetadataAndRejoin()
		f.up(a)
		require.EqualValues(t, 1, sound.adopted.Load(), "these logs belong to the forced quorum")
	})
}

func TestAGivenUpNodeCanBeTheLastCopy(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.withTopic(a, b, c)
		a.crash()
		b.wipe()
		c.force(1, 2)
		require.ErrorIs(t, a.spawnAndFail(), node.ErrDiverged)
		c.wipe()
		require.NoError(t, disk.WriteFileAtomic(a.fs, dir+"/rejoin", nil))
		a.refusesForce("remove that file", 2, 3)
		require.NoError(t, a.fs.Remove(dir+"/rejoin"))
		a.force(2, 3)
		require.True(t, a.hasTopic("t"))
		require.Equal(t, 1, strings.Count(a.log.String(), "event=forced-quorum"))
	})
}

package node_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/image"
	"strandline/metadata/node"
	"strandline/metadata/request"
	"strandline/metadata/store"
)

// restorable is a machine with a backup, whose process ends on a fatal error.
type restorable struct {
	*machine
	backup  *disktest.Crash
	fatal   atomic.Pointer[error]
	adopted atomic.Int32
}

func restorables(machines ...*machine) (all []*restorable) {
	for _, m := range machines {
		r := &restorable{machine: m}
		m.change = func(cfg *node.Config) {
			cfg.Logs = fakeLogs{adopted: &r.adopted}
			cfg.Fatal = func(err error) {
				r.fatal.Store(&err)
				m.farm.net.Host(m.name).Kill()
			}
		}
		m.farm.t.Cleanup(func() { require.Nil(m.farm.t, r.fatal.Load(), "%s stopped unexpectedly", m.name) })
		all = append(all, r)
	}
	return all
}

func (r *restorable) restore() {
	r.crash()
	r.fs = r.backup.Kill()
}

// ended returns the error that has ended the process, if one has.
func (r *restorable) ended() (err error) {
	if fatal := r.fatal.Swap(nil); fatal != nil {
		r.CloseWhole()
		err = *fatal
	} else if err = r.outcome(); err == nil {
		return nil
	}
	r.stop()
	return err
}

// backUp copies the machines one after the other, with new topics in between. Before the
// last copy, the controller changes that many times. It then restores all of them.
func backUp(f *farm, elections int, all ...*restorable) {
	var machines []*machine
	for _, r := range all {
		machines = append(machines, r.machine)
	}
	f.up(machines...)
	register(f.t, all[0].Node)
	for i, r := range all {
		for ; i == len(all)-1 && elections > 0; elections-- {
			id, _ := r.Controller()
			f.machines[id-1].stop()
			f.up(f.machines[id-1])
		}
		create(f.t, r.Node, "before-"+r.name)
		r.stop()
		r.backup = r.fs.Kill()
		f.up(r.machine)
	}
	for _, r := range all {
		r.restore()
	}
}

// requireOneState checks that the machines have the same image, and refused no command.
func requireOneState(t *testing.T, all ...*restorable) {
	t.Helper()
	requireOneImage(t, all...)
	for _, r := range all {
		require.Zero(t, r.Counts().Refused, r.name)
	}
}

func requireOneImage(t *testing.T, all ...*restorable) {
	t.Helper()
	var first []string
	for _, r := range all {
		require.NoError(t, r.ask(nil))
		var entries []string
		put, _ := image.Diff(image.Empty(), r.Image()).Entries()
		for _, e := range put {
			entries = append(entries, fmt.Sprintf("%q=%q", e.Key, e.Value))
		}
		slices.Sort(entries)
		if first == nil {
			first = entries
		}
		require.Equal(t, first, entries, r.name)
	}
}

func (r *restorable) requireRejoin(err error) {
	t := r.farm.t
	t.Helper()
	require.ErrorIs(t, err, node.ErrDiverged, r.name)
	require.ErrorAs(t, err, new(*node.DirError))
	require.ErrorContains(t, err, "touch /m/rejoin")
	require.NoError(t, disk.WriteFileAtomic(r.fs, "/m/rejoin", nil))
	r.farm.up(r.machine)
	require.EqualValues(t, 1, r.adopted.Load())
	time.Sleep(3 * time.Second) // the vote may come with the next announcement
	synctest.Wait()
}

func TestNewestBackupStartsLast(t *testing.T) {
	// With 100 topics, the others have trimmed their logs and would send a snapshot.
	for _, topics := range []int{0, 100} {
		for elections := range 3 {
			onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
				all := restorables(a, b, c)
				backUp(f, elections, all...)
				f.up(a, b)
				for i := range topics {
					create(t, a.Node, fmt.Sprint("after-", i))
				}
				term := a.Raft().Term
				c.spawn()
				require.ErrorIs(t, all[2].ended(), node.ErrDiverged)
				require.Equal(t, term, a.Raft().Term, "the others are not disturbed")

				a.stop()
				c.spawn()
				err := all[2].ended() // without a controller
				f.up(a)
				all[2].requireRejoin(err)
				require.Equal(t, "1 2 3", c.memberList())
				c.crash()
				f.up(c)
				requireOneState(t, all...)
			})
		}
	}
}

// A node that is still starting must get no snapshot, which would hide that its logs have diverged.
func TestAStartingNodeGetsNoSnapshot(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c)
		backUp(f, 0, all...)
		f.up(a, b)
		for i := range 50 {
			create(t, a.Node, fmt.Sprint("after-", i))
		}
		for i := range 100 {
			time.Sleep(time.Duration(i) * time.Millisecond)
			c.fs = all[2].backup.Kill()
			c.spawn()
			require.ErrorIs(t, all[2].ended(), node.ErrDiverged)
		}
	})
}

// The newest backup has the highest term, and Raft alone would elect it.
func TestDivergedNodeIsNotElected(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c)
		backUp(f, 4, all...)
		f.up(a, b)
		create(t, a.Node, "after")
		a.stop()
		b.stop()
		a.spawn()
		c.spawn()
		time.Sleep(10 * time.Second)
		require.Contains(t, c.Waiting(), "no controller")
		require.Contains(t, c.log.String(), "node 1 and node 3 have diverged")
		f.up(a, b)
		all[2].requireRejoin(all[2].ended())
		requireOneState(t, all...)
		_, kept := c.Image().Topic("after")
		require.True(t, kept)
	})
}

func TestDivergedObserver(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c, f.add(4))
		backUp(f, 0, all...)
		f.up(c, b)
		f.up(a)
		all[3].spawn()
		all[3].requireRejoin(all[3].ended())
		require.Equal(t, "1 2 3 (4)", a.memberList())
		requireOneState(t, all...)
	})
}

// Both halves of the restored cluster use the same indexes and terms, and refuse nothing.
func TestSameTermWithOtherCommands(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		all := restorables(a, b, c)
		backUp(f, 0, all...)
		// Refused connections would get the only broker fenced after a second, which an election can outlast.
		f.net.Cut("m1", "m2")
		f.net.Cut("m1", "m3")
		f.up(c, b)
		create(t, b.Node, "first")
		first := b.Image().Meta()
		b.stop()
		f.net.RepairAll()
		all[2].restore()
		f.up(c, a)
		create(t, a.Node, "second")
		require.Equal(t, first.ControllerEpoch, a.Image().ControllerEpoch())
		require.Equal(t, first.Sequence, a.Image().Meta().Sequence)
		b.spawn()
		all[1].requireRejoin(all[1].ended())
		requireOneState(t, all...)
	})
}

// A backup from before the cluster grew is its own majority.
func TestRestoredLoneBrokerGivesWay(t *testing.T) {
	for _, startsFirst := range []bool{false, true} {
		onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
			all := restorables(a, b, c)
			f.runAlone(a)
			all[0].backup = a.fs.Kill()
			f.up(a, b, c)
			register(t, a.Node)
			create(t, b.Node, "later")
			all[0].restore()
			if startsFirst {
				b.crash()
				c.crash()
				f.up(a)
				b.spawn()
				time.Sleep(5 * time.Second)
			}
			f.up(a, b, c)
			time.Sleep(5 * time.Second)
			all[0].requireRejoin(all[0].ended())
			requireOneState(t, all...)
			require.Equal(t, 1, a.Image().TopicCount())
		})
	}
}

// The starts overlap, so histories also part while the nodes are connected.
func TestRestoredNodesStartInAnyOrder(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 6 // each order once
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
				random, all := rand.New(rand.NewPCG(seed, 1)), restorables(a, b, c)
				backUp(f, random.IntN(3), all...)
				for _, i := range [][]int{{0, 1, 2}, {1, 0, 2}, {0, 2, 1}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}[seed%6] {
					all[i].spawn()
					time.Sleep(time.Duration(random.IntN(600)) * time.Millisecond)
				}
				time.Sleep(10 * time.Second)
				errs := []error{all[0].ended(), all[1].ended(), all[2].ended()}
				if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
					require.Less(t, seed%6, uint64(4), "the newest backup started first")
					all[i].requireRejoin(errs[i])
				}
				create(t, c.Node, "after")
				// Two older backups can elect a leader for a term that the newest has used. Every node
				// then refuses the second start of that controller epoch.
				requireOneImage(t, all...)
			})
		})
	}
}

// forgetTopics removes the topics from the state of a stopped machine.
func (m *machine) forgetTopics() {
	t := m.farm.t
	db, err := store.Open(store.Config{FS: m.fs, Dir: dir + "/state/00000001"})
	require.NoError(t, err)
	b := db.NewBatch()
	b.DeleteRange(store.Range{Lower: store.ImageKey([]byte("p")), Upper: store.ImageKey([]byte("u"))})
	require.NoError(t, errors.Join(b.Commit(store.Sync), b.Close(), db.Close()))
}

// The logs agree, so the difference shows only when some nodes refuse a command.
func TestOneStateDiffersAtRunTime(t *testing.T) {
	for _, controls := range []bool{false, true} {
		onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
			all := restorables(a, b, c)
			f.up(a, b, c)
			register(t, a.Node)
			topic := create(t, c.Node, "known")
			a.stop()
			a.forgetTopics()
			f.up(a)
			time.Sleep(time.Second)
			if controls {
				id, _ := a.Controller()
				f.machines[id-1].stop() // it hands over to the lowest id
				f.up(f.machines[id-1])
			}
			id, _ := a.Controller()
			require.Equal(t, controls, id == 1)
			// The outcome is of no interest: a creates a second topic of the name, or misses the first.
			_ = c.ask(newTopic("known", 1))
			_ = c.ask(request.AdvanceLogStart{
				Partition:   cluster.TopicPartition{Topic: topic.ID},
				LeaderEpoch: topic.Partitions[0].LeaderEpoch,
				Offset:      5,
			})
			time.Sleep(10 * time.Second)
			all[0].requireRejoin(all[0].ended())
			for _, r := range all {
				known, _ := r.Image().Topic("known")
				require.Equal(t, topic.ID, known.ID)
			}
			require.Equal(t, "1 2 3", c.memberList())
		})
	}
}

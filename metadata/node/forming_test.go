package node_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/image"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

func TestFormsInAnyOrder(t *testing.T) {
	orders := [][3]int{{2, 1, 0}, {0, 1, 2}, {1, 0, 2}}
	if testing.Short() {
		orders = orders[:1]
	}
	for _, order := range orders {
		onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
			observer := f.add(4, "process.roles=broker").spawn()
			for _, i := range order[:2] {
				m := f.machines[i].spawn()
				time.Sleep(70 * time.Second)
				require.Contains(t, m.Waiting(), fmt.Sprintf("node %d at m%[1]d:9093 does not answer", order[2]+1))
				require.Equal(t, 2, strings.Count(m.log.String(), "waiting for the cluster"), "a line and a reminder")
				require.Empty(t, m.properties())
			}
			f.up(a, b, c, observer)
			for _, m := range f.machines {
				require.Equal(t, "1 2 3 (4)", m.memberList())
				require.Equal(t, a.ClusterID(), m.ClusterID())
				require.Contains(t, m.properties(), "strandline.format=2")
				require.NotRegexp(t, "level=(WARN|ERROR)", m.log.String())
			}
			for _, m := range f.machines {
				m.crash()
			}
			f.up(observer, c, b)
			q, err := observer.QuorumFromLeader(t.Context())
			require.NoError(t, err)
			for _, r := range q.Replicas {
				require.Equal(t, r.Node != 1, r.LogEnd > 0 && r.FetchedMs > 0, "%+v", r)
			}
		})
	}
}

// Power fails on random machines at random disk operations while the cluster forms.
func TestFormsDespiteCrashes(t *testing.T) {
	seeds := uint64(12)
	if os.Getenv("STRANDLINE_LONG") != "" {
		seeds = 150
	} else if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
			t.Cleanup(func() {
				if t.Failed() {
					t.Log("seed", seed)
				}
			})
			rng := rand.New(rand.NewPCG(seed, 0))
			for _, m := range f.machines {
				m.change = func(cfg *node.Config) { cfg.FS = m.fuse(rng.Int64N(160)) }
				m.spawn()
			}
			for range 6 {
				time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
				m := f.machines[rng.IntN(3)]
				m.crash()
				m.spawn()
			}
			for _, m := range f.machines {
				m.crash()
				m.change = nil
			}
			f.up(a, b, c)
			time.Sleep(3 * time.Second)
			for _, m := range f.machines {
				require.Equal(t, "1 2 3", m.memberList())
				require.Equal(t, a.ClusterID(), m.ClusterID())
			}
		})
	}
}

func TestWipedVotersNeverFound(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		c.crash()
		a.wipe()
		b.wipe()
		a.spawn()
		b.spawn()
		time.Sleep(20 * time.Second)
		c.spawn()
		time.Sleep(20 * time.Second)
		require.Empty(t, a.properties()+b.properties())
		require.Contains(t, c.Waiting(), "node 1 at m1:9093 is empty and cannot vote")
	})
}

func TestWipedVoterIsReplaced(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		register(t, a.Node)
		create(t, a.Node, "kept")
		for _, m := range f.machines {
			m.wipe()
			f.up(m)
			require.Equal(t, "1 2 3", m.memberList())
			require.Equal(t, 1, m.Image().TopicCount())
		}
	})
}

// A new disk that answered Raft under the old server id would complete a majority
// with a voter that lacks committed entries.
func TestNewDiskDoesNotVoteForTheOld(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		c.wipe()
		f.up(c.set("process.roles=broker", "controller.quorum.voters=", "controller.quorum.bootstrap.servers=m1:9093"))
		require.Equal(t, "1 2 3 (3)", a.memberList())
		b.crash()
		require.Error(t, a.ask(nil))
	})
}

func (f *farm) runAlone(m *machine) {
	f.up(m.set("controller.quorum.voters="))
	m.logsID = m.ClusterID()
	m.stop()
	m.set("controller.quorum.voters=" + threeVoters)
}

func TestLoneBrokerGrows(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, lone, c *machine) {
		f.runAlone(lone)
		var diskWorks, agrees atomic.Bool
		lone.change = func(cfg *node.Config) {
			cfg.CheckJoin = func(context.Context, request.Node) error {
				if !agrees.Load() {
					return errors.New("the stores differ")
				}
				return nil
			}
			cfg.Logs = fakeLogs{mark: func() error {
				assert.Contains(t, lone.properties(), "strandline.format=2")
				if !diskWorks.Load() {
					return errors.New("the log disk is full")
				}
				return nil
			}}
		}
		f.up(lone)
		refused[*node.ConfigError](a, "the stores differ")
		require.Empty(t, a.properties())
		require.Contains(t, lone.properties(), "strandline.format=1")

		agrees.Store(true)
		a.spawn()
		time.Sleep(3 * time.Second)
		require.Contains(t, a.Waiting(), "the log disk is full")
		require.False(t, lone.Image().Clustered())
		require.Equal(t, "2", lone.memberList())

		diskWorks.Store(true)
		f.up(a)
		time.Sleep(5 * time.Second)
		require.Equal(t, "(1) 2", a.memberList(), "two voters are worse than one")
		f.up(c)
		lone.crash()
		require.Equal(t, "1 2 3", c.memberList())
		require.Equal(t, lone.logsID, c.ClusterID())
	})
}

func TestLoneBrokerStartsLast(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, lone *machine) {
		f.runAlone(lone)
		a.spawn()
		b.spawn()
		time.Sleep(10 * time.Second)
		f.up(lone, a, b)
		require.Equal(t, "1 2 3", a.memberList())
		require.Equal(t, lone.logsID, a.ClusterID())
	})
}

func TestBootstrapServersOnlyJoin(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		d := f.add(0, "controller.quorum.voters=", "controller.quorum.bootstrap.servers=m4:9093,m3:9093").spawn()
		time.Sleep(10 * time.Second)
		require.Contains(t, d.Waiting(), "only joins a running cluster")
		f.up(a, b, c, d)
		require.Equal(t, "(0) 1 2 3", d.memberList())

		// Only the greeting shows that this name is the node's own.
		alone := f.add(1, "controller.quorum.voters=", "controller.quorum.bootstrap.servers=m5:9093",
			"listeners=PLAINTEXT://x:1,CONTROLLER://:9093")
		f.up(alone)
		require.False(t, alone.Image().Clustered())
	})
}

func TestOperatorChangesVoters(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		d, broker := f.add(4), f.add(5, "process.roles=broker")
		f.up(a, b, c, d, broker)
		require.ErrorIs(t, b.ask(request.AddVoter{Node: 3}), request.ErrDuplicateVoter)
		require.ErrorIs(t, b.ask(request.RemoveVoter{Node: 4}), request.ErrUnknownVoter)
		require.ErrorIs(t, b.ask(request.RemoveVoter{Node: 3, Directory: d.DirectoryID()}), request.ErrUnknownVoter)
		require.ErrorContains(t, b.ask(request.AddVoter{Node: 5}), "lacks the controller role")
		require.ErrorContains(t, b.ask(request.AddVoter{Node: 6}), "not running")
		require.ErrorContains(t, b.ask(request.AddVoter{Node: 4, Address: "m4:1"}), "m4:9093")
		require.NoError(t, b.ask(request.AddVoter{Node: 4, Directory: d.DirectoryID(), Address: "m4:9093"}))
		require.NoError(t, b.ask(request.RemoveVoter{Node: 1}), "the controller itself")
		require.Equal(t, "(1) 2 3 4 (5)", b.memberList())

		for _, m := range []*machine{a, d} {
			m.crash()
			f.up(m)
			m.wipe()
			f.up(m)
			time.Sleep(3 * time.Second)
			require.Equal(t, "(1) 2 3 4 (5)", b.memberList(), "the membership counts, not the file")
		}

		require.ErrorContains(t, b.ask(request.UnregisterBroker{Broker: 1}), "is running")
		a.crash()
		d.crash()
		time.Sleep(3 * time.Second)
		require.ErrorContains(t, b.ask(request.RemoveVoter{Node: 3}), "too few voters")
		require.NoError(t, b.ask(request.UnregisterBroker{Broker: 1}))
		require.Equal(t, "2 3 4 (5)", b.memberList())
		f.up(a)
		require.Equal(t, "(1) 2 3 4 (5)", b.memberList())
		require.NoError(t, b.ask(request.RemoveVoter{Node: 4}))
		require.NoError(t, b.ask(request.AddVoter{Node: 1}))
		time.Sleep(3 * time.Second)
		require.Equal(t, "1 2 3 (4) (5)", b.memberList())
	})
}

// The moved voter is needed for a majority, and only its own file has the new address.
func TestVoterMoves(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		b.crash()
		c.crash()
		time.Sleep(time.Second)
		moved := f.add(3, "controller.quorum.voters=1@m1:9093,2@m2:9093,3@m4:9093")
		moved.fs = c.fs
		f.up(moved)
		f.up(b)
		record, _ := b.Image().Node(3)
		require.Equal(t, "m4:9093", record.Address)
		a.crash()
		require.Equal(t, "1 2 3", b.memberList())
	})
}

func TestNodeFarBehindReturns(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		var topics, segments atomic.Int64
		c.Subscribe(func(img *image.Image, _ *image.Delta) { topics.Store(int64(img.TopicCount())) })
		c.Catalog().SubscribeCatalog(func(cluster.TopicPartition) { segments.Add(1) })
		f.net.Cut("m3", "m1")
		f.net.Cut("m3", "m2")
		register(t, a.Node)
		topic := create(t, a.Node, "tiered")
		require.NoError(t, a.ask(request.AdvanceLogStart{
			Partition:   cluster.TopicPartition{Topic: topic.ID},
			LeaderEpoch: topic.Partitions[0].LeaderEpoch,
			Offset:      5,
		}))
		for i := range 99 {
			create(t, a.Node, fmt.Sprint("t", i))
		}
		f.net.RepairAll()
		require.NoError(t, c.ask(nil))
		synctest.Wait()
		require.NotZero(t, c.Counts().Restores)
		require.EqualValues(t, 100, topics.Load())
		require.NotZero(t, segments.Load())

		c.crash()
		time.Sleep(42 * time.Second) // Raft's own pause would have just begun another 10 s
		began := time.Now()
		f.up(c)
		require.Less(t, time.Since(began), time.Second)
		require.Equal(t, 1, strings.Count(a.log.String(), "quorum does not answer"))
		require.NotContains(t, a.log.String()+c.log.String(), "level=ERROR")
	})
}

func TestLostMetadataIsFetchedOnRequest(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		backup := c.fs.Kill()
		register(t, a.Node)
		create(t, c.Node, "later")
		seen, before := c.Image().Index(), c.DirectoryID()
		c.logsID, c.change = c.ClusterID(), func(cfg *node.Config) { cfg.Logs = fakeLogs{clustered: true, seen: seen} }
		for _, fs := range []*disktest.Crash{backup, disktest.NewCrash(1)} {
			c.crash()
			c.fs = fs
			refused[*node.DirError](c, "touch /m/rejoin")
			require.NoError(t, disk.WriteFileAtomic(fs, "/m/rejoin", nil))
			f.up(c)
			require.NotEqual(t, before, c.DirectoryID())
			require.Equal(t, 1, c.Image().TopicCount())
			require.Equal(t, "1 2 3", c.memberList())
			before = c.DirectoryID()
			c.crash()
			f.up(c)
			require.Equal(t, before, c.DirectoryID(), "the file works once")
		}
	})
}

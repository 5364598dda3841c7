package seams

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	ids "strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/catalog"
	"strandline/tiering/flush"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/verify"
)

// damaged is a cluster whose store fails. Its topic "t" has one partition.
type damaged struct {
	*cluster
	objects objstore.Store // past the faults
	faults  *faultstore.Store
	paths   []*storePath // by node, from 1 on
	log     string
}

// withFaults runs a test in a process of its own, as TestSeams does.
func withFaults(t *testing.T, nodes int32, test func(*testing.T, *damaged), files ...map[string]string) {
	path := os.Getenv(logVariable)
	if path == "" {
		t.Parallel()
		path = filepath.Join(t.TempDir(), "nodes.log")
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", childTimeout)
		child.Env = append(os.Environ(), logVariable+"="+path, "GOMAXPROCS=1")
		output, err := child.CombinedOutput()
		require.NoError(t, err, "%s\n%s", output, strings.Join(linesWith(t, path, "level=WARN"), ""))
		return
	}
	disk.UseSynctestLocks()
	log, err := os.Create(path)
	require.NoError(t, err)
	defer log.Close()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		d := &damaged{objects: mem.New(), log: path}
		d.faults = faultstore.New(d.objects, 1)
		for range nodes {
			d.paths = append(d.paths, newStorePath(d.faults))
		}
		storeOf := func(node int32) objstore.Store { return d.paths[node-1] }
		d.cluster = start(t, "the cluster", sim.Plain{
			Seed:    1,
			Nodes:   nodes,
			Store:   d.faults,
			StoreOf: storeOf,
			Log:     log,
			Configure: func(_ string, settings map[string]string) {
				for _, file := range files {
					maps.Copy(settings, file)
				}
			},
		})
		d.create("t", 1, "cleanup.policy", "delete")
		test(t, d)
	})
}

func linesWith(t *testing.T, path string, texts ...string) []string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return slices.DeleteFunc(slices.Collect(strings.Lines(string(data))), func(line string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) })
	})
}

func (d *damaged) create(topic string, partitions int32, key, value string) {
	get(d.cluster, func() (kadm.CreateTopicResponse, error) {
		return d.CreateTopic(ctx, partitions, int16(d.shape.Nodes), map[string]*string{
			"remote.storage.enable": new("true"),
			key:                     &value,
		}, topic)
	})
	d.sim.AwaitMetadata()
}

func (d *damaged) set(topic, key, value string) {
	get(d.cluster, func() (kadm.AlterConfigsResponses, error) {
		return d.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	})
}

func (d *damaged) put(p producer, value string) {
	d.produce(p, "t", 0, time.Now(), []kmsg.Record{{Key: []byte("key"), Value: []byte(value)}})
}

// fill writes three objects. The second ends inside a transaction that is aborted in the third.
func (d *damaged) fill() []catalog.Segment {
	d.put(d.newProducer(nil), "first")
	d.flush()
	d.put(d.newProducer(new("undone")), "aborted")
	d.put(d.newProducer(nil), "second")
	require.NotEmpty(d.t, d.uncovered())
	d.newProducer(new("undone"))
	d.put(d.newProducer(nil), "third")
	d.flush()
	time.Sleep(2 * time.Second) // every replica finds the objects
	require.Len(d.t, d.live(), 3)
	return d.live()
}

func (d *damaged) live() (all []catalog.Segment) {
	d.sim.AwaitMetadata()
	for s, err := range d.sim.Metadata(1).Catalog().Live(ids.TopicPartition{Topic: ids.TopicID(d.topics()["t"].ID)}, 0) {
		require.NoError(d.t, err)
		all = append(all, s)
	}
	return all
}

func (d *damaged) flip(s catalog.Segment) {
	data, err := objstore.ReadAll(ctx, d.objects, s.Key, 1<<20)
	require.NoError(d.t, err)
	data[s.Object.SegmentBytes-1] ^= 1
	_, err = d.objects.Put(ctx, s.Key, objstore.NewBytesBody(data), objstore.PutOptions{})
	require.NoError(d.t, err)
}

// uncovered is `tier flush`, and returns the gaps that fail the command.
func (d *damaged) uncovered() []flush.Gap {
	var f flush.Progress
	d.runs++
	d.until("the flush ends", func() bool {
		d.act(fmt.Sprintf("%s?run=%d", flush.Path, d.runs), &f)
		return f.Done
	})
	return slices.DeleteFunc(f.NotCovered, func(g flush.Gap) bool { return g.Partition < 0 })
}

// bad is `tier verify`.
func (d *damaged) bad() []verify.Finding { return d.badOn(1) }

func (d *damaged) badOn(node int32) []verify.Finding { return d.verifyOn(node).Bad }

func (d *damaged) verifyOn(node int32) (p verify.Progress) {
	for d.runs++; !p.Ended; {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(extension.Tag, fmt.Appendf(nil, "%s?run=%d&rate=0&seen=0", verify.Path, d.runs))
		resp := get(d.cluster, func() (*kmsg.DescribeClusterResponse, error) {
			return req.RequestWith(ctx, d.client.Broker(int(node)))
		})
		d.readStatus(verify.Path, &resp.UnknownTags, &p)
	}
	require.Empty(d.t, p.Error)
	return p
}

// pass lets fake time go by.
func (d *damaged) pass(duration time.Duration) { time.Sleep(duration) }

func (d *damaged) until(what string, done func() bool) {
	d.t.Helper()
	d.await(what, func() error {
		if !done() {
			return errNotYet
		}
		return nil
	})
}

func (d *damaged) awaitRepair(bad ...catalog.Segment) {
	d.t.Helper()
	for _, old := range bad {
		d.until("the object is replaced", func() bool {
			return !slices.ContainsFunc(d.live(), func(s catalog.Segment) bool { return s.ID == old.ID })
		})
	}
	require.Empty(d.t, d.bad())
}

func (d *damaged) localStart() int64 {
	const earliestLocal = -4
	return d.offsetAt("t", 0, earliestLocal)
}

// recovers loses all disks, and compares the committed records that come back.
func (d *damaged) recovers(want ...string) {
	d.flush()
	d.sim.Destroy()
	d.shape.Nodes = 1
	c := start(d.t, "the recovered cluster", d.shape)
	c.recover()
	var got []string
	c.await("reading", func() error {
		records, err := c.read("t", 0, c.offsetAt("t", 0, earliest), c.offsetAt("t", 0, latest))
		for _, r := range records {
			got = append(got, string(r.Value))
		}
		return err
	})
	require.Equal(d.t, want, got)
}

func TestTheLocalCopyStaysUntilItsObjectIsRepaired(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		objects := d.fill()
		d.faults.Add(faultstore.Rule{
			Verb:  objstore.VerbPut,
			Key:   filepath.Dir(objects[1].Key) + "/0*",
			Class: objstore.ErrUnavailable,
		})
		d.flip(objects[1])
		require.NoError(t, d.objects.Delete(ctx, objects[2].Key))
		require.Len(t, d.bad(), 2)
		d.sim.Inject(chaos.Fault{Kind: chaos.PowerLoss, Node: 1, Abrupt: true})
		d.sim.Start(1, true)
		require.NoError(t, d.sim.AwaitReady(waitTimeout))
		d.set("t", "local.retention.ms", "1")
		d.sim.Inject(chaos.Fault{Kind: chaos.FillDisk, Node: 1})
		time.Sleep(5 * time.Second)
		d.sim.Heal()
		time.Sleep(time.Minute) // the claim of the last process lapses
		require.Len(t, d.uncovered(), 1)
		require.EqualValues(t, objects[1].Base, d.localStart())

		d.faults.Clear()
		d.awaitRepair(objects[1:]...)
		d.until("the local copy goes", func() bool { return d.localStart() == int64(objects[2].End) })
		d.recovers("first", "second", "third")
	})
}

func TestARepairedObjectIsRepairedAgain(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		d.fill()
		for _, start := range []int64{0, 2} { // the second lies inside an object
			get(d.cluster, func() (kadm.DeleteRecordsResponses, error) {
				return d.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "t", At: start}}.Offsets())
			})
			time.Sleep(5 * time.Second) // the deleted records leave the disks
			objects := d.live()
			for _, s := range objects {
				d.flip(s)
			}
			require.Len(t, d.bad(), len(objects))
			require.Empty(t, d.uncovered(), "a flush waits for the repair")
			d.awaitRepair(objects...)
			require.Equal(t, start, d.localStart())
		}
		d.recovers("second", "third")
	})
}

// The follower is down while a reader finds the damage, and returns too far behind to keep its log.
func TestAFollowerRepairsWhatOnlyItHas(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		objects, follower := d.fill(), int32(3)
		if d.topics()["t"].Partitions[0].Leader == follower {
			follower = 2
		}
		late := d.newProducer(nil)
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: follower})
		d.put(late, "fourth")
		d.flush()
		d.set("t", "local.retention.ms", "1")
		d.set("t", "segment.ms", "1000")
		d.until("the local copy goes", func() bool { return d.localStart() > int64(objects[2].End) })
		time.Sleep(5 * time.Second)
		d.flip(objects[1])
		_, err := d.read("t", 0, 1, 2)
		require.Error(t, err)
		require.Len(t, d.uncovered(), 1)

		d.sim.Start(follower, false)
		d.awaitRepair(objects[1])
		d.until("the follower is in sync", func() bool { return len(d.topics()["t"].Partitions[0].ISR) == 3 })
		d.recovers("first", "second", "third", "fourth")
	})
}

func TestTheCheckBeforeALocalDeletionLeadsToARepair(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		objects := d.fill()
		require.NoError(t, d.objects.Delete(ctx, objects[0].Key, objects[2].Key))
		d.restart()
		d.awaitRepair(objects[0], objects[2])
		d.recovers("first", "second", "third")
	})
}

func TestCompactionGoesOnAfterARepair(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.flip(d.fill()[1])
		d.set("t", "max.compaction.lag.ms", "1000")
		d.set("t", "cleanup.policy", "compact")
		d.until("one value is left", func() bool {
			records, _ := d.read("t", 0, 0, d.offsetAt("t", 0, latest))
			return len(records) == 1
		})
		require.Len(t, linesWith(t, d.log, "was uploaded again"), 1)
		d.recovers("third")
	})
}

func TestAnOutageIsOneWarningForAllPartitions(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		const partitions = 8
		d.create("expiring", partitions, "local.retention.ms", "1")
		d.create("keys", partitions, "cleanup.policy", "compact")
		write := func() {
			p := d.newProducer(nil)
			for n := range int32(2 * partitions) {
				d.produce(p, []string{"expiring", "keys"}[n%2], n/2, time.Now(),
					[]kmsg.Record{{Key: []byte("key")}, {Key: []byte("key")}})
			}
		}
		write()
		d.flush()
		time.Sleep(2 * time.Second)
		d.faults.SetOutage(true)
		for n := range int32(partitions) {
			_, err := d.read("expiring", n, 0, 1)
			require.Error(t, err)
		}
		write()
		d.set("expiring", "retention.ms", "1000")
		d.set("keys", "max.compaction.lag.ms", "1000")
		time.Sleep(2 * time.Minute)
		require.Len(t,
			append(linesWith(t, d.log, "level=WARN", " partition="), linesWith(t, d.log, "level=WARN", " series=")...), 1)
		require.Len(t, linesWith(t, d.log, "level=ERROR"), 1)
		d.faults.SetOutage(false)
		d.flush()
	})
}

func TestLocalRetentionFindsAMissingObjectInTimeForItsRepair(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		objects := d.fill()
		require.NoError(t, d.objects.Delete(ctx, objects[0].Key))
		d.set("t", "local.retention.ms", "1")
		d.until("the local copy goes", func() bool { return d.localStart() == int64(objects[2].End) })
		d.recovers("first", "second", "third")
	})
}

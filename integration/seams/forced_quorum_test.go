package seams

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	ids "strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/force"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/objstore/mem"
)

// TestOneSurvivorIsEnough destroys half of the voters or more under load, and follows docs/cluster.md. Before
// that, it tries the steps after the force in a random order. That must lose nothing more.
//
// A seed's remainder by three chooses three voters, five, or three controllers beside three brokers. Its next digit in
// that base chooses survivors that were current, were down, or replicated without getting metadata. So nine seeds in a
// row have every pair. If the third digit is 1, survivors lag from before the first upload.
func TestOneSurvivorIsEnough(t *testing.T) {
	runSeeds(t, []uint64{1, 2, 3, 5, 7, 43}, 180, func(w *world) { newDisaster(w).run() })
}

// place is where a record is.
type place struct {
	topic     string
	partition int32
	offset    int64
}

// disaster is the state of one seed of TestOneSurvivorIsEnough. Its times are those of the fake clock of synctest.
type disaster struct {
	*world
	*cluster
	nodes, voters, brokers []int32
	lost, survivors        []int32
	// soundLogs is a lost node that has lost only its metadata, or 0.
	soundLogs int32
	// files holds what the operator has added to each node's settings.
	files map[int32][]string
	// replaced says that the lost nodes have been started again.
	replaced bool

	mu      sync.Mutex
	acked   map[place]string
	aborted map[string]bool
}

func newDisaster(w *world) *disaster {
	d := &disaster{world: w, files: map[int32][]string{}, acked: map[place]string{}, aborted: map[string]bool{}}
	switch w.seed % 3 {
	case 0:
		d.voters, d.brokers = []int32{1, 2, 3}, []int32{1, 2, 3}
	case 1:
		d.voters, d.brokers = []int32{1, 2, 3, 4, 5}, []int32{1, 2, 3, 4, 5}
	default:
		d.voters, d.brokers = []int32{1, 2, 3}, []int32{4, 5, 6}
	}
	for node := range slices.Max(d.brokers) {
		d.nodes = append(d.nodes, node+1)
	}
	d.lost = d.draw(d.voters, len(d.voters)/2+1)
	if d.hasDedicatedControllers() {
		d.lost = append(d.draw(d.voters, pick(w, 2, 3)), d.draw(d.brokers, pick(w, 0, 0, 1, 2))...)
	}
	d.survivors = slices.DeleteFunc(slices.Clone(d.nodes), func(node int32) bool { return slices.Contains(d.lost, node) })
	if last := d.lost[len(d.lost)-1]; slices.Contains(d.brokers, last) && w.chance(3) {
		d.soundLogs = last
	}
	return d
}

func (d *disaster) hasDedicatedControllers() bool { return d.brokers[0] != d.voters[0] }

func (d *disaster) hasJournal() bool { return d.seed%2 == 0 }

func (d *disaster) draw(among []int32, count int) []int32 {
	drawn := slices.Clone(among)
	d.rng.Shuffle(len(drawn), func(i, j int) { drawn[i], drawn[j] = drawn[j], drawn[i] })
	return drawn[:count]
}

func (d *disaster) configure(_ string, settings map[string]string) {
	node := int32(settings["node.id"][0] - '0')
	clients, controllers, _ := strings.Cut(settings["listeners"], ",")
	switch {
	case !slices.Contains(d.brokers, node):
		settings["process.roles"], settings["listeners"] = "controller", controllers
	case !slices.Contains(d.voters, node):
		settings["process.roles"], settings["listeners"] = "broker", clients
	}
	settings["remote.recovery.window.ms"] = month
	if d.hasJournal() {
		maps.Copy(settings, withJournal)
	}
	for _, line := range d.files[node] {
		key, value, _ := strings.Cut(line, "=")
		settings[key] = value
	}
}

func (d *disaster) run() {
	t := d.world.t
	shape := sim.Plain{
		Seed:      d.seed,
		Nodes:     int32(len(d.nodes)),
		Voters:    int32(len(d.voters)),
		Store:     mem.New(),
		Log:       d.log,
		Configure: d.configure,
	}
	d.cluster = &cluster{t: t, name: "the cluster", sim: shape.Start(), ids: map[string]kadm.TopicID{}}
	t.Cleanup(d.sim.Close)
	require.NoError(t, d.sim.AwaitReady(waitTimeout))
	d.reconnect(d.lost[len(d.lost)-1])
	tiered := map[string]string{
		"remote.storage.enable": "true", "internal.segment.bytes": "2048", "local.retention.bytes": "4096",
	}
	d.cluster.create("tiered", 3, 3, tiered)
	d.cluster.create("local", 3, 3, nil)
	d.newProducer(new("first")) // creates the transactions' topic while all brokers run
	d.commit("readers", "local", 0, 0)
	stop := d.load("tiered", "local")
	lagsFromTheStart := d.seed/9%3 == 1 && d.seed/3%3 != 0 // without a lag, only this wait gives the load time
	if !lagsFromTheStart {
		time.Sleep(time.Duration(2000+d.rng.IntN(2000)) * time.Millisecond)
	}
	stopUnknown := d.letSurvivorsLag(tiered)
	before, stored := d.destroy()
	stop()
	stopUnknown()

	remaining := d.recordsOnDisks(d.survivors, false)
	onSoundLogs := d.recordsOnDisks([]int32{d.soundLogs}, false)
	d.forceQuorum()
	undecided := d.awaitForce(before)
	if d.hasJournal() {
		require.True(t, namesUnusedJournal(d.dryRun()))
	}
	d.shuffleSteps()
	d.replaceAndElect()
	d.cluster.recover()
	if _, known := d.topics()["unknown"]; !known && stored["unknown"] != nil {
		d.cluster.recover("unknown")
	}
	d.resume()

	read := d.readAll()
	strays := d.recordsOnDisks([]int32{d.soundLogs}, true)
	d.requireStatusNamesStrays(strays)
	promised := 0
	for at, value := range d.acked {
		uploaded := stored[at.topic] != nil && at.offset < stored[at.topic][at.partition]
		setAside := strays[at] == value && !undecided[place{topic: at.topic, partition: at.partition}]
		if remaining[at] == value || uploaded || (onSoundLogs[at] == value && !setAside) {
			require.Equal(t, value, read[at], "%+v; uploaded: %v, on a survivor: %v", at, uploaded, remaining[at] == value)
			promised++
		}
	}
	d.note("%d of %d acknowledged records had a copy", promised, len(d.acked))
	require.Greater(t, promised, 50, "that is too little to prove anything")
	d.requireServiceGoesOn()
	again := d.newProducer(new("into tiered"))
	require.Greater(t, again.ProducerID, int64(before.NextProducerID()), "a lost epoch of the old id could be used twice")
}

// reconnect gives the test a new client. Its first broker is the preferred one, or else any.
func (d *disaster) reconnect(preferred int32) {
	if !slices.Contains(d.brokers, preferred) {
		preferred = d.brokers[0]
	}
	d.client = d.connect(d.sim.Address(preferred))
	d.world.t.Cleanup(d.client.Close)
	d.Client = kadm.NewClient(d.client)
}

// letSurvivorsLag keeps some survivors from the metadata, and creates a topic meanwhile. It returns the end of that
// topic's load.
func (d *disaster) letSurvivorsLag(configs map[string]string) (stop func()) {
	way := d.seed / 3 % 3
	if way == 0 {
		return func() {}
	}
	// Two brokers and a majority of the voters must go on.
	lagging := slices.DeleteFunc(slices.Clone(d.survivors), func(node int32) bool {
		return d.hasDedicatedControllers() && slices.Contains(d.brokers, node) && node != d.survivors[len(d.survivors)-1]
	})
	d.note("nodes %v lag", lagging)
	for _, node := range lagging {
		if way == 1 {
			d.sim.Inject(chaos.Fault{Kind: pick(d.world, chaos.Kill, chaos.Stop, chaos.PowerLoss), Node: node})
			time.Sleep(time.Duration(d.rng.IntN(1500)) * time.Millisecond)
			continue
		}
		for _, voter := range d.voters {
			d.sim.Inject(chaos.Fault{Kind: chaos.DropControllerPort, Node: node, Peer: voter})
			d.sim.Inject(chaos.Fault{Kind: chaos.DropControllerPort, Node: voter, Peer: node})
		}
	}
	time.Sleep(5 * time.Second)
	current := slices.DeleteFunc(slices.Clone(d.brokers), func(node int32) bool { return slices.Contains(lagging, node) })
	topic := request.NewTopic{Name: "unknown", Partitions: 3, Replication: 2, Configs: configs}
	_, err := d.sim.Metadata(current[0]).Submit(ctx, request.CreateTopics{Topics: []request.NewTopic{topic}})
	require.NoError(d.world.t, err)
	stop = d.load("unknown")
	time.Sleep(time.Duration(2000+d.rng.IntN(3000)) * time.Millisecond)
	return stop
}

// destroy ends the lost machines. It returns the last image, and each tiered partition's remote end offset.
func (d *disaster) destroy() (last *image.Image, stored map[string][]int64) {
	meta := d.sim.Metadata(d.lost[0])
	last, stored = meta.Image(), map[string][]int64{}
	for t := range last.Topics() {
		for n := 0; t.Tiered && n < len(t.Partitions); n++ {
			summary, _ := meta.Catalog().Summary(ids.TopicPartition{Topic: t.ID, Partition: int32(n)})
			stored[t.Name] = append(stored[t.Name], int64(summary.RemoteEnd))
		}
		if !slices.ContainsFunc(stored[t.Name], func(end int64) bool { return end > 0 }) {
			delete(stored, t.Name)
		}
	}
	d.note("nodes %v are lost; the logs of %d are sound; uploaded: %v", d.lost, d.soundLogs, stored)
	for _, node := range d.lost {
		d.sim.Inject(chaos.Fault{Kind: chaos.PowerLoss, Node: node, Abrupt: true})
		if node == d.soundLogs {
			require.NoError(d.world.t, d.sim.LoseMetadataDisk(node))
		} else {
			d.sim.Inject(chaos.Fault{Kind: chaos.Wipe, Node: node})
		}
	}
	time.Sleep(3 * time.Second)
	d.sim.Heal()
	return last, stored
}

// recordsOnDisks reads the replicas' folders, or else the stray ones. Of two values at one place it keeps the
// acknowledged one.
func (d *disaster) recordsOnDisks(nodes []int32, stray bool) map[place]string {
	found := map[place]string{}
	for _, node := range slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool { return node == 0 }) {
		fs, dirs := d.sim.Files(node)
		for _, dir := range dirs {
			folders, _ := fs.List(dir) // a controller has no such directory
			for _, folder := range folders {
				topic, number, _ := strings.Cut(folder, "-")
				if number == "" || strings.HasSuffix(folder, "-stray") != stray || strings.HasSuffix(folder, "-delete") {
					continue
				}
				for _, r := range recordsInFolder(fs, path.Join(dir, folder)) {
					if at := (place{topic, int32(number[0] - '0'), r.Offset}); d.acked[at] == string(r.Value) {
						found[at] = string(r.Value)
					}
				}
			}
		}
	}
	return found
}

func recordsInFolder(fs disk.FS, folder string) (records []*kgo.Record) {
	names, _ := fs.List(folder) // a file has none
	for _, name := range names {
		if data, err := disk.ReadFile(fs, path.Join(folder, name)); err == nil && strings.HasSuffix(name, ".log") {
			batches := &kmsg.FetchResponseTopicPartition{RecordBatches: data}
			fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, batches, kgo.DefaultDecompressor(), nil)
			records = append(records, fetched.Records...)
		}
	}
	return records
}

// forceQuorum starts all survivors, and tries the command on each until one is not refused.
func (d *disaster) forceQuorum() {
	var without []ids.BrokerID
	for _, node := range d.lost {
		without = append(without, ids.BrokerID(node))
	}
	for _, node := range d.survivors {
		if d.sim.Exited(node) != nil {
			d.sim.Start(node, false)
		}
	}
	for _, node := range d.survivors {
		time.Sleep(3 * time.Second)
		d.sim.Inject(chaos.Fault{Kind: pick(d.world, chaos.Stop, chaos.Stop, chaos.Kill), Node: node, Abrupt: true})
		time.Sleep(time.Second)
		plan, err := d.sim.ForceQuorum(node, without)
		d.note("force-quorum on node %d: %+v, %v", node, plan, err)
		if errors.As(err, new(*force.RefusedError)) {
			require.ErrorContains(d.world.t, err, "run the command on node")
			d.sim.Start(node, false)
			continue
		}
		require.NoError(d.world.t, err)
		d.files[node] = plan.Settings
		for _, replacement := range d.lost {
			if plan.VotersSetting != "" {
				d.files[replacement] = []string{plan.VotersSetting}
			}
		}
		d.sim.Start(node, false)
		if d.chance(3) { // the first controller may not complete the force
			time.Sleep(time.Duration(d.rng.IntN(1100)) * time.Millisecond)
			d.sim.Inject(chaos.Fault{Kind: chaos.Kill, Node: node})
			d.sim.Start(node, false)
		}
		return
	}
	d.world.t.Fatal("every survivor has refused")
}

func (d *disaster) status() (s report.Cluster) {
	d.await("the status", func() error { return d.tryStatus(&s) })
	return s
}

func (d *disaster) tryStatus(into *report.Cluster) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.Tag, []byte(report.ClusterPath))
	resp, err := req.RequestWith(ctx, d.client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return decodeStatus(&resp.UnknownTags, into)
}

// requireNumbersAbove checks that the forced quorum is beyond the lost one's numbers, and deletes nothing yet.
func (d *disaster) requireNumbersAbove(lost, img *image.Image) {
	t := d.world.t
	require.Greater(t, img.NextProducerID(), lost.NextProducerID())
	for _, name := range []string{"tiered", "local"} {
		old, _ := lost.Topic(name)
		now, _ := img.Topic(name)
		require.Equal(t, ids.HoldDeletion, now.Hold)
		for n, p := range now.Partitions {
			require.Greater(t, p.LeaderEpoch, old.Partitions[n].LeaderEpoch+ids.LeaderEpochGap/2)
		}
	}
}

// readAll waits until the cluster is whole, and returns all records, whatever became of their transactions.
func (d *disaster) readAll() map[place]string {
	d.await("becoming whole", func() error {
		s := d.status()
		voters := slices.DeleteFunc(slices.Clone(s.Nodes), func(n report.Node) bool { return !n.Voter })
		if len(s.Partitions) > 0 || len(voters) < len(d.voters) {
			return fmt.Errorf("%w: %d voters, and %+v", errNotYet, len(voters), s.Partitions)
		}
		return nil
	})
	read := map[place]string{}
	for _, topic := range slices.Sorted(maps.Keys(d.topics())) {
		for partition := range int32(3) {
			d.await("reading", func() error {
				end := d.offsetAt(topic, partition, latest)
				records, err := d.readAt(kgo.ReadUncommitted(), topic, partition, 0, end)
				for _, r := range records {
					read[place{topic, partition, r.Offset}] = string(r.Value)
				}
				return err
			})
		}
	}
	return read
}

// requireServiceGoesOn checks that no transaction hangs, that the group skips nothing, and that the backup works.
func (d *disaster) requireServiceGoesOn() {
	t := d.world.t
	committed, _ := d.offsets("readers").Lookup("local", 0)
	require.LessOrEqual(t, committed.At, d.offsetAt("local", 0, latest))
	for _, topic := range slices.Sorted(maps.Keys(d.topics())) {
		for partition := range int32(3) {
			d.produce(d.newProducer(nil), topic, partition, time.Now(), []kmsg.Record{{Value: []byte("last")}})
			var records []*kgo.Record
			d.await("reading committed records", func() (err error) {
				records, err = d.read(topic, partition, 0, d.offsetAt(topic, partition, latest))
				return err
			})
			require.True(t, slices.ContainsFunc(records, func(r *kgo.Record) bool { return string(r.Value) == "last" }))
			for _, r := range records {
				require.False(t, d.aborted[string(r.Value)], "%s-%d shows an aborted record at %d", topic, partition, r.Offset)
			}
		}
	}
	time.Sleep(time.Minute) // a replacement waits for the claim of its predecessor
	d.cluster.flush()
}

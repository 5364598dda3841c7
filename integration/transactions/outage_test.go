package transactions

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// The nodes of an outage. All hold every topic, whose min ISR is 3.
const (
	outageLeader   = 1 // also the controller and every coordinator
	outageReceiver = 2 // is in the clients' zone, so it forwards their batches for bucket topics
	outageFollower = 3 // hangs, dies and returns
)

// outageCase gives the number of records in each batch of an aborted transaction and of its repetition.
type outageCase struct {
	name                     string
	unacknowledged, repeated []int
	// earlier is the partition that gets an earlier commit, and an acknowledged batch of the aborted transaction. All
	// other batches go to partition 0.
	earlier int32
}

func outageCases() []outageCase {
	all := []outageCase{
		{"same", []int{2}, []int{2}, 0},
		// If the sequence is reused, the second batch continues that of the aborted transaction.
		{"further-batch", []int{2}, []int{2, 2}, 0},
		{"more-records", []int{1}, []int{2}, 0},
		{"fewer-records", []int{2}, []int{1}, 0},
		{"two-in-flight", []int{2, 2}, []int{2, 2}, 0},
		{"first-batch", []int{2}, []int{2}, 1},
	}
	if kit.AllCases() {
		return all
	}
	return all[:2]
}

// outageHabits is what a library does in an outage, and what it may need afterwards.
type outageHabits struct {
	bothProtocols bool // it follows transaction.version
	pipelines     bool // it sends a partition's next batch before the last one is answered
	dropsBatches  bool // its abort does not wait for the outcome of a batch, and so ends during the outage
	// refusals and newProducers are the most that it may take until the repeated transaction commits.
	refusals, newProducers int
}

var habitsOf = map[string]outageHabits{
	"java":     {bothProtocols: true, pipelines: true},
	"franz-go": {bothProtocols: true, pipelines: true},
	// It reuses the sequence of the dropped batch, is refused, and takes a new epoch with the next abort.
	"confluent-kafka": {pipelines: true, dropsBatches: true, refusals: 1},
	// It reuses the sequence too, and never takes a new epoch.
	"kafkajs": {dropsBatches: true, refusals: refusalsPerProducer, newProducers: 1},
	// Its abort asks for a new epoch, and fails if the outage holds the marker back for too long.
	"sarama":       {newProducers: 1},
	"aiokafka":     {},
	"kafka-python": {},
}

// refusalsPerProducer is how many transactions in a row may fail before the application replaces its producer.
const refusalsPerProducer = 2

// outageRun is an application with one producer and one topic. No two of its records have the same value.
type outageRun struct {
	bed
	outageCase
	habits outageHabits
	topic  string
	driver driver

	lastValue       int
	open, committed []string // the values of the current transaction, and of the reported commits
	aborted         chan error
	refusals        []error
	newProducers    int
}

// TestAbortsDuringAnOutage: a follower hangs and dies, so batches are stored but not acknowledged. The applications
// abort, and repeat their transactions when the follower is back. Readers must get exactly what the clients reported
// as committed, although some clients use the sequence of an aborted batch again.
func TestAbortsDuringAnOutage(t *testing.T) {
	t.Parallel()
	all := libraries("confluent-kafka", "kafkajs")
	t.Run("version 2", func(t *testing.T) { abortDuringAnOutage(t, 2, all) })
	both := slices.DeleteFunc(slices.Clone(all), func(l library) bool { return !habitsOf[l.name].bothProtocols })
	if len(both) > 0 {
		t.Run("version 1", func(t *testing.T) { abortDuringAnOutage(t, 1, both) })
	}
}

func abortDuringAnOutage(t *testing.T, version int16, libraries []library) {
	c := startOutageCluster(t)
	b := bed{t, c.Addrs()[:outageLeader]}
	b.setVersion(version)
	runs := b.newOutageRuns(libraries)
	awaitISR := func(size int) {
		c.Await(fmt.Sprintf("each ISR has %d replicas", size), func(m *kmsg.MetadataResponse) bool {
			return !slices.ContainsFunc(runs, func(r *outageRun) bool {
				partitions := kit.PartitionsOf(m, r.topic)
				return len(partitions) < 2 || len(partitions[0].ISR) != size || len(partitions[1].ISR) != size
			})
		})
	}
	together := func(step func(*outageRun)) {
		workers := kit.NewWorkers(t)
		for _, r := range runs {
			workers.Go(func() { step(r) })
		}
		workers.Wait()
	}
	awaitISR(3)
	together((*outageRun).start)
	together((*outageRun).openTransaction)
	c.RequireBundledBy(outageReceiver)

	c.Node(outageFollower).Freeze()
	together((*outageRun).sendUnacknowledged)
	c.Node(outageFollower).Kill()
	awaitISR(2)

	aborts := kit.NewWorkers(t)
	for _, r := range runs {
		aborts.Go(func() { r.aborted <- r.driver.end(false) })
	}
	together(func(r *outageRun) {
		if r.habits.dropsBatches {
			kit.Eventually(t, kit.ClusterTimeout, r.topic+" has aborted", func() bool { return len(r.aborted) > 0 })
		}
	})
	if kit.AllCases() {
		kit.Pause(2 * time.Second) // the outage outlasts sarama's retries of a batch
	}
	c.Start(outageFollower)
	awaitISR(3)
	aborts.Wait()

	together((*outageRun).repeat)
	together((*outageRun).check)
	for _, r := range runs {
		if r.habits.bothProtocols {
			assert.Equal(t, version, b.versionInUse(r.topic), "the protocol of %s", r.topic)
		}
	}
}

// startOutageCluster starts the leader first, so that it gets the internal topics, and the outage spares them.
func startOutageCluster(t *testing.T) *kit.Cluster {
	c := kit.NewCluster(t, 1, map[string]string{
		"broker.session.timeout.ms":                "600000",
		"replica.lag.time.max.ms":                  "600000",
		"offsets.topic.num.partitions":             "1",
		"offsets.topic.replication.factor":         "1",
		"transaction.state.log.num.partitions":     "1",
		"transaction.state.log.replication.factor": "1",
		"transaction.state.log.min.isr":            "1",
		"remote.store.url":                         "file://" + t.TempDir(),
		"bucket.write.min.bytes":                   "0",
		"bucket.write.timeout.ms":                  "20000",
		"bucket.write.adaptive.enable":             "false",
		"client.zone.networks":                     kit.Zone(outageReceiver) + "=127.0.0.0/8",
	})
	c.Add(nil)
	c.Add(nil)
	c.InZones().Start(outageLeader)
	b := bed{t, c.Addrs()[:outageLeader]}
	for kind, name := range []string{"group", "transaction"} {
		b.await("there is a "+name+" coordinator", func(ctx context.Context, client *kgo.Client) bool {
			req := kmsg.FindCoordinatorRequest{CoordinatorType: int8(kind), CoordinatorKey: "any"}
			resp, err := req.RequestWith(ctx, client)
			return err == nil && resp.ErrorCode == 0
		})
	}
	c.Start()
	return c
}

// newOutageRuns creates a topic and starts a client for each library, case and kind of topic.
func (b bed) newOutageRuns(libraries []library) (runs []*outageRun) {
	create := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: int32(kit.ClusterTimeout.Milliseconds())}
	for _, l := range libraries {
		for _, path := range []string{"direct", "bucket"} {
			for _, c := range outageCases() {
				topic := l.name + "_" + path + "_" + c.name
				create.Topics = append(create.Topics, outageTopic(topic, path))
				runs = append(runs, &outageRun{
					bed:        b,
					outageCase: c,
					habits:     habitsOf[l.name],
					topic:      topic,
					driver:     l.start(b, topic),
					aborted:    make(chan error, 1),
				})
			}
		}
	}
	for _, created := range kit.Dial(b.t, b.addrs[0]).Call(create).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(b.t, created.ErrorCode, created.Topic)
	}
	return runs
}

func outageTopic(name, writePath string) kmsg.CreateTopicsRequestTopic {
	replicas := []int32{outageLeader, outageReceiver, outageFollower}
	return kmsg.CreateTopicsRequestTopic{
		Topic:             name,
		NumPartitions:     -1,
		ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Partition: 0, Replicas: replicas},
			{Partition: 1, Replicas: replicas},
		},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "min.insync.replicas", Value: new("3")},
			{Name: "write.path", Value: &writePath},
		},
	}
}

func (r *outageRun) send(partition int32, records int) error {
	var values []string
	for range records {
		r.lastValue++
		values = append(values, strconv.Itoa(r.lastValue))
	}
	r.open = append(r.open, values...)
	return r.driver.send(partition, values)
}

// write begins a transaction, sends the batches without a pause, and waits for their outcomes.
func (r *outageRun) write(partition int32, batches ...int) error {
	r.open = nil
	if err := r.driver.begin(); err != nil {
		return err
	}
	for _, records := range batches {
		if err := r.send(partition, records); err != nil {
			return err
		}
	}
	return r.driver.flush()
}

func (r *outageRun) commit() {
	require.NoError(r.t, r.driver.end(true), r.topic)
	r.committed = append(r.committed, r.open...)
}

// start commits a transaction. The client then needs no metadata, for which it might ask the hanging follower.
func (r *outageRun) start() {
	require.NoError(r.t, r.driver.init(), r.topic)
	require.NoError(r.t, r.write(r.earlier, 1), r.topic)
	r.commit()
}

func (r *outageRun) openTransaction() { require.NoError(r.t, r.write(r.earlier, 1), r.topic) }

// sendUnacknowledged returns when the leader has stored as many batches as the library sends without an answer.
func (r *outageRun) sendUnacknowledged() {
	leader := kit.Dial(r.t, r.addrs[0])
	for i, records := range r.unacknowledged {
		before := r.lastSequence(leader)
		require.NoError(r.t, r.send(0, records), r.topic)
		if i == 0 || r.habits.pipelines {
			kit.Eventually(r.t, kit.ClusterTimeout, "the leader stores a batch of "+r.topic, func() bool {
				return r.lastSequence(leader) > before
			})
		}
	}
}

// lastSequence returns that of the only producer of partition 0, or -1.
func (r *outageRun) lastSequence(leader *kit.Raw) int32 {
	resp := leader.Call(&kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: r.topic, Partitions: []int32{0}}},
	})
	partition := resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0]
	require.Zero(r.t, partition.ErrorCode, r.topic)
	if len(partition.ActiveProducers) == 0 {
		return -1
	}
	return partition.ActiveProducers[0].LastSequence
}

// repeat commits the repeated transaction and one more. It aborts after a refusal, and replaces a producer that
// cannot abort or is refused again.
func (r *outageRun) repeat() {
	if err := <-r.aborted; err != nil {
		r.replaceProducer(err)
	}
	r.settledEnd(r.topic, 0)
	for {
		refusal := r.write(0, r.repeated...)
		if refusal == nil {
			break
		}
		r.refusals = append(r.refusals, refusal)
		require.LessOrEqual(r.t, len(r.refusals), refusalsPerProducer, "%s loops: %v", r.topic, r.refusals)
		if err := r.driver.end(false); err != nil {
			r.replaceProducer(err)
		} else if len(r.refusals) == refusalsPerProducer {
			r.replaceProducer(refusal)
		}
	}
	r.commit()
	require.NoError(r.t, r.write(0, 1), r.topic)
	r.commit()
}

func (r *outageRun) replaceProducer(cause error) {
	r.t.Logf("%s gets a new producer: %v", r.topic, cause)
	r.newProducers++
	require.NoError(r.t, r.driver.init(), r.topic)
}

func (r *outageRun) check() {
	var readable []string
	for partition := r.earlier; partition >= 0; partition-- {
		r.settledEnd(r.topic, partition)
		readable = append(readable, r.values(r.topic, partition, kgo.ReadCommitted())...)
	}
	r.t.Logf("%s: committed %v, readable %v, %d new producers, refusals %v",
		r.topic, r.committed, readable, r.newProducers, r.refusals)
	assert.Equal(r.t, r.committed, readable, r.topic)
	assert.LessOrEqual(r.t, len(r.refusals), r.habits.refusals, "the refusals of %s", r.topic)
	assert.LessOrEqual(r.t, r.newProducers, r.habits.newProducers, "the new producers of %s", r.topic)
}

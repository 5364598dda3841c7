package delivery

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/integration/kit/sim"
	"strandline/internal/disk"
	"strandline/tiering/objstore/mem"
)

const (
	accept, release, reject, renew int8 = 1, 2, 3, 4

	groupID     = "workers"
	waitTimeout = 40 * time.Second
)

var ctx = context.Background()

func TestMain(m *testing.M) {
	disk.UseSynctestLocks()
	os.Exit(m.Run())
}

// world is a cluster with one share group, which reads the topic "jobs".
type world struct {
	*testing.T
	*sim.Cluster
	client *kgo.Client
	admin  *kadm.Client
	seeds  []string
	jobs   [16]byte
}

// run runs a test on a cluster. Node n is in zone kit.Zone(n).
func run(t *testing.T, nodes int32, set map[string]string, test func(w *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the clock stops with the test, and a library may still sleep
		log := io.Discard
		if testing.Verbose() {
			log = os.Stderr
		}
		w := &world{T: t, Cluster: sim.Plain{
			Seed:  1,
			Nodes: nodes,
			Store: mem.New(),
			Log:   log,
			Configure: func(host string, settings map[string]string) {
				settings["broker.rack"] = kit.Zone(int32(host[len("node")] - '0'))
				maps.Copy(settings, set)
			},
		}.Start()}
		t.Cleanup(w.Close)
		require.NoError(t, w.AwaitReady(waitTimeout))
		for node := range nodes {
			w.seeds = append(w.seeds, w.Address(node+1))
		}
		w.client = w.connect()
		w.admin = kadm.NewClient(w.client)
		w.setGroup("share.auto.offset.reset=earliest")
		test(w)
	})
}

func (w *world) connect(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.seeds...), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return w.Dial(ctx, address) }))...)
	require.NoError(w, err)
	w.Cleanup(client.Close)
	return client
}

func (w *world) await(what string, done func() bool) {
	w.Helper()
	for began := time.Now(); !done(); time.Sleep(100 * time.Millisecond) {
		require.Less(w, time.Since(began), waitTimeout, what)
	}
}

func (w *world) set(kind kmsg.ConfigResourceType, name string, settings ...string) {
	w.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource},
	}).RequestWith(ctx, w.client)
	require.NoError(w, err)
	require.Zero(w, resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
	w.AwaitMetadata()
}

func (w *world) setGroup(settings ...string) { w.set(32, groupID, settings...) }

// create makes a topic with one partition on these replicas.
func (w *world) create(name string, replicas []int32, settings ...string) {
	w.Helper()
	topic := kmsg.CreateTopicsRequestTopic{
		Topic:             name,
		NumPartitions:     -1,
		ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	resp, err := (&kmsg.CreateTopicsRequest{
		TimeoutMillis: 10_000,
		Topics:        []kmsg.CreateTopicsRequestTopic{topic},
	}).RequestWith(ctx, w.client)
	require.NoError(w, err)
	require.Zero(w, resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
	w.AwaitMetadata()
	if name == "jobs" {
		w.jobs = resp.Topics[0].TopicID
	}
}

// write appends batches to "jobs". A record's key is its value.
func (w *world) write(batches, records int) {
	w.Helper()
	// franz-go holds a mutex while it retries this request. If the leader changed meanwhile, a second goroutine would
	// wait for that mutex, and so stop the simulated clock for ever.
	w.await("the producer has an id", func() bool {
		_, _, err := w.client.ProducerID(ctx)
		return err == nil
	})
	for b := range batches {
		var batch []*kgo.Record
		for r := range records {
			text := fmt.Appendf(nil, "job %d", b*records+r)
			batch = append(batch, &kgo.Record{Topic: "jobs", Key: text, Value: text})
		}
		require.NoError(w, w.client.ProduceSync(ctx, batch...).FirstErr())
	}
}

func (w *world) offset(timestamp int64, topic string) int64 {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, CurrentLeaderEpoch: -1}},
	}}
	resp, err := req.RequestWith(ctx, w.client)
	require.NoError(w, err)
	return resp.Topics[0].Partitions[0].Offset
}

// stored returns the start offset and the lag that the coordinator reports.
func (w *world) stored() [2]int64 {
	w.Helper()
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: groupID}},
	}).RequestWith(ctx, w.client)
	require.NoError(w, err)
	require.NotEmpty(w, resp.Groups[0].Topics, "%+v", resp)
	p := resp.Groups[0].Topics[0].Partitions[0]
	return [2]int64{p.StartOffset, p.Lag}
}

// heartbeat joins or leaves the group. Joining creates the queues.
func (w *world) heartbeat(id string, epoch int32) {
	w.Helper()
	req := &kmsg.ShareGroupHeartbeatRequest{
		GroupID:              groupID,
		MemberID:             id,
		MemberEpoch:          epoch,
		SubscribedTopicNames: []string{"jobs"},
	}
	w.await("the heartbeat succeeds", func() bool {
		resp, err := req.RequestWith(ctx, w.client)
		return err == nil && resp.ErrorCode == 0
	})
}

// member is a share session on a connection of its own.
type member struct {
	*kit.Raw
	w         *world
	id        string
	epoch     int32
	partition int32
	// wait is MaxWaitMs.
	wait int32
}

func (w *world) member(id string, node int32) *member {
	w.Helper()
	w.heartbeat(id, 0)
	conn, err := w.Dial(ctx, w.Address(node))
	require.NoError(w, err)
	return &member{Raw: kit.NewRaw(w.T, conn), w: w, id: id, wait: 500}
}

type acks = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func ack(first, last int64, types ...int8) acks {
	return acks{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// request makes the session's next ShareFetch, for exactly so many records.
func (m *member) request(records int32, batches ...acks) *kmsg.ShareFetchRequest {
	m.epoch++
	return &kmsg.ShareFetchRequest{
		Version:           2,
		GroupID:           new(groupID),
		MemberID:          &m.id,
		ShareSessionEpoch: m.epoch - 1,
		MaxWaitMillis:     m.wait,
		MinBytes:          1,
		MaxBytes:          1 << 20,
		MaxRecords:        records,
		BatchSize:         records,
		ShareAcquireMode:  1,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID:    m.w.jobs,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: m.partition, AcknowledgementBatches: batches}},
		}},
	}
}

func (m *member) send(req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
	return m.Call(req).(*kmsg.ShareFetchResponse)
}

// fetch returns the outcome in the words of said.
func (m *member) fetch(records int32, batches ...acks) string {
	return m.w.said(m.send(m.request(records, batches...)))
}

// said is a response's first error, or its acquired ranges as "first-last#count". It requires
// that the response has just the batches of those ranges.
func (w *world) said(resp *kmsg.ShareFetchResponse) string {
	if resp.ErrorCode != 0 {
		return kerr.TypedErrorForCode(resp.ErrorCode).Message
	}
	p := resp.Topics[0].Partitions[0]
	if code := cmp.Or(p.AcknowledgeErrorCode, p.ErrorCode); code != 0 {
		return kerr.TypedErrorForCode(code).Message
	}
	var ranges []string
	missing := int64(0)
	for _, r := range p.AcquiredRecords {
		ranges, missing = append(ranges, fmt.Sprintf("%d-%d#%d", r.FirstOffset, r.LastOffset, r.DeliveryCount)),
			missing+r.LastOffset-r.FirstOffset+1
	}
	for _, b := range w.batches(p.Records) {
		before := missing
		for _, r := range p.AcquiredRecords {
			missing -= max(min(r.LastOffset, int64(b.LastOffset()))-max(r.FirstOffset, int64(b.BaseOffset()))+1, 0)
		}
		require.Less(w, missing, before, "a batch without an acquired record")
	}
	require.Zero(w, missing, "acquired offsets without a batch")
	return strings.Join(ranges, " ")
}

func (w *world) batches(records []byte) (all []recordbatch.Batch) {
	for len(records) > 0 {
		b, rest, err := recordbatch.First(records)
		require.NoError(w, err)
		require.NoError(w, b.Verify())
		all, records = append(all, b), rest
	}
	return all
}

// acknowledge sends a ShareAcknowledge, and returns the name of its error or "".
func (m *member) acknowledge(batches ...acks) string {
	req := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new(groupID), MemberID: &m.id, ShareSessionEpoch: m.epoch}
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: m.partition}
	for _, b := range batches {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
		req.IsRenewAck = req.IsRenewAck || b.AcknowledgeTypes[0] == renew
	}
	req.Topics, m.epoch = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: m.w.jobs, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p},
	}}, m.epoch+1
	resp := m.Call(req).(*kmsg.ShareAcknowledgeResponse)
	code := resp.ErrorCode
	if code == 0 {
		code = resp.Topics[0].Partitions[0].ErrorCode
	}
	if code == 0 {
		return ""
	}
	return kerr.TypedErrorForCode(code).Message
}

// awaitRecords repeats a fetch until it acquires records.
func (m *member) awaitRecords(records int32) (got string) {
	m.w.Helper()
	m.w.await("records arrive", func() bool {
		got = m.fetch(records)
		return strings.Contains(got, "#")
	})
	return got
}

func (w *world) is(want, got any) {
	w.Helper()
	require.EqualValues(w, want, got)
}

// coordinator returns the broker that coordinates the group, and the two others.
func (w *world) coordinator() (node, second, third int32) {
	w.await("there is a coordinator", func() bool {
		found := w.admin.FindGroupCoordinators(ctx, groupID)[groupID]
		node = found.NodeID
		return found.Err == nil
	})
	return node, node%3 + 1, (node+1)%3 + 1
}

// elapse lets time pass on the fake clock.
func elapse(d time.Duration) { time.Sleep(d) }

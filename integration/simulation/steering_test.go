package simulation

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	"strandline/internal/disk"
	"strandline/metadata/config"
	"strandline/tiering/objstore/mem"
)

// childTimeout is on the real clock, and the gate may leave these tests no processor for half an hour. It is below
// testrun's timeout for the suite, so that a child that hangs prints its own goroutines.
const childTimeout = "-test.timeout=80m"

const steeringLogVariable = "TEST_STEERING_LOG"

// TestSteering follows clients in the zone of a bucket topic's follower, while that follower
// is cut off from the leader and while the topic changes its write path.
func TestSteering(t *testing.T) {
	path := os.Getenv(steeringLogVariable)
	if path == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSteering$", childTimeout)
		child.Env = append(os.Environ(), steeringLogVariable+"="+filepath.Join(t.TempDir(), "nodes.log"), "GOMAXPROCS=1")
		output, err := child.CombinedOutput()
		require.NoError(t, err, "%s", output)
		return
	}
	disk.UseSynctestLocks()
	log, err := os.Create(path)
	require.NoError(t, err)
	defer log.Close()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // a library may still sleep
		z := startZoned(t, log)
		z.checkNames()
		z.checkConsumersMove()
		z.checkReads()
		z.checkRights(path)
		z.checkAdminTools()
	})
}

// zoned is a cluster in which node N has zone zN. Node 1 leads topic t, and node 2 follows.
type zoned struct {
	t      *testing.T
	sim    *sim.Cluster
	writer *kgo.Client // without a zone
	admin  *kadm.Client
	id     [16]byte
	end    int64 // of the log
}

func startZoned(t *testing.T, log *os.File) *zoned {
	z := &zoned{t: t, sim: sim.Plain{
		Seed:  1,
		Nodes: 3,
		Store: mem.New(),
		Log:   log,
		Configure: func(_ string, set map[string]string) {
			set["broker.rack"] = "z" + set["node.id"]
			set["authorizer.class.name"], set["allow.everyone.if.no.acl.found"] = config.StandardAuthorizer, "true"
			set["node.principals"] = "User:ANONYMOUS"
			set["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
		},
	}.Start()}
	t.Cleanup(z.sim.Close)
	require.NoError(t, z.sim.AwaitReady(time.Minute))
	z.writer = z.client("writer")
	z.admin = kadm.NewClient(z.writer)
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}
	for key, value := range map[string]string{
		"write.path":            "bucket",
		"min.insync.replicas":   "1",
		"remote.storage.enable": "true",
		"segment.ms":            "1000",
		"local.retention.ms":    "1000",
	} {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	created := call[*kmsg.CreateTopicsResponse](z, 1, &kmsg.CreateTopicsRequest{
		Version:       7,
		TimeoutMillis: 10_000,
		Topics:        []kmsg.CreateTopicsRequestTopic{topic},
	})
	require.Zero(t, created.Topics[0].ErrorCode)
	z.id = created.Topics[0].TopicID
	z.sim.AwaitMetadata()
	return z
}

func (z *zoned) client(id string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.ClientID(id), kgo.SeedBrokers(z.sim.Address(3)),
		kgo.DefaultProduceTopic("t"),
		kgo.MetadataMaxAge(time.Hour), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.DisableClientMetrics(),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return z.sim.Dial(ctx, address) }))...)
	require.NoError(z.t, err)
	z.t.Cleanup(client.Close)
	return client
}

// call sends one request of a client in the follower's zone.
func call[R kmsg.Response](z *zoned, node int32, req kmsg.Request) R {
	z.t.Helper()
	conn, err := z.sim.Dial(z.t.Context(), z.sim.Address(node))
	require.NoError(z.t, err)
	defer conn.Close()
	_, err = conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("zone=z2")).AppendRequest(nil, req, 0))
	require.NoError(z.t, err)
	resp, err := kit.NewRaw(z.t, conn).Receive(req)
	require.NoError(z.t, err)
	return resp.(R)
}

func (z *zoned) named(node int32) kmsg.MetadataResponseTopicPartition {
	return kit.PartitionsOf(call[*kmsg.MetadataResponse](z, node, &kmsg.MetadataRequest{Version: 12}), "t")[0]
}

func (z *zoned) write(client *kgo.Client) {
	require.NoError(z.t, client.ProduceSync(z.t.Context(), kgo.StringRecord(fmt.Sprint(z.end))).FirstErr())
	z.end++
}

// checkNames checks Metadata, and the hints of a broker without a replica.
func (z *zoned) checkNames() {
	for node := range int32(3) {
		require.EqualValues(z.t, 2, z.named(node+1).Leader)
	}
	produced := call[*kmsg.ProduceResponse](z, 3, kit.Produce(12, "t", 0, nil))
	require.EqualValues(z.t, 2, produced.Topics[0].Partitions[0].CurrentLeader.LeaderID)
	require.EqualValues(z.t, 2, produced.Brokers[0].NodeID)

	fetch := kit.Fetch(16, "t", 0, 0, 1<<20)
	fetch.Topics[0].TopicID, fetch.Rack = z.id, "z2"
	fetched := call[*kmsg.FetchResponse](z, 3, fetch)
	require.EqualValues(z.t, 2, fetched.Topics[0].Partitions[0].CurrentLeader.LeaderID)
	require.EqualValues(z.t, 2, fetched.Brokers[0].NodeID)
	require.EqualValues(z.t, -1, call[*kmsg.FetchResponse](z, 1, fetch).Topics[0].Partitions[0].PreferredReadReplica)
}

// source reports the brokers from which a consumer gets batches.
type source chan int32

func (s source) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	s <- from.NodeID
}

// checkConsumersMove uses clients that never refresh their metadata by age. The client of
// Kafka 2.0 sends no leader epochs.
func (z *zoned) checkConsumersMove() {
	producer, consumers := z.client("zone=z2"), map[*kgo.Client]source{}
	for _, versions := range []*kversion.Versions{kversion.Stable(), kversion.V2_0_0()} {
		from := make(source, 10)
		consumers[z.client("zone=z2", kgo.ConsumeTopics("t"), kgo.MaxVersions(versions), kgo.WithHooks(from))] = from
	}
	epoch := int32(-1)
	expect := func(step string, node int32) {
		time.Sleep(10 * time.Second) // the log is idle
		named := z.named(3)
		require.Equal(z.t, node, named.Leader, step)
		require.Equal(z.t, epoch+1, named.LeaderEpoch, step)
		epoch++
		z.write(producer)
		for consumer, from := range consumers {
			ctx, cancel := context.WithTimeout(z.t.Context(), 5*time.Second)
			fetches := consumer.PollFetches(ctx)
			cancel()
			require.NoError(z.t, fetches.Err(), step)
			require.Len(z.t, fetches.Records(), 1, step)
			require.Equal(z.t, fmt.Sprint(z.end-1), string(fetches.Records()[0].Value), step)
			require.Equal(z.t, node, <-from, step)
		}
	}
	switchTo := func(path string) {
		altered, err := z.admin.AlterTopicConfigs(z.t.Context(),
			[]kadm.AlterConfig{{Name: "write.path", Value: &path}}, "t")
		require.NoError(z.t, err)
		require.NoError(z.t, altered[0].Err)
	}
	expect("a healthy follower", 2)
	z.sim.Inject(chaos.Fault{Kind: chaos.DropBrokerPort, Node: 1, Peer: 2})
	expect("a follower that cannot reach the leader", 1)
	z.sim.Heal()
	expect("the follower is back", 2)
	switchTo("direct")
	expect("an ordinary topic", 1)
	switchTo("bucket")
	expect("a bucket topic again", 2)
	for consumer := range consumers {
		consumer.Close()
	}
}

// checkReads reads the remote tier and transactions at the follower, and aborts one there.
func (z *zoned) checkReads() {
	committed := z.end
	txn := z.client("zone=z2", kgo.TransactionalID("open"))
	require.NoError(z.t, txn.BeginTransaction())
	z.write(txn)
	z.write(z.writer)
	admin := kadm.NewClient(z.client("zone=z2"))
	stable, err := admin.ListCommittedOffsets(z.t.Context(), "t")
	require.NoError(z.t, err)
	require.Equal(z.t, committed, stable["t"][0].Offset)
	local, err := admin.ListLocalLogStartOffsets(z.t.Context(), "t")
	require.NoError(z.t, err)
	require.Positive(z.t, local["t"][0].Offset)

	producer, epoch, err := txn.ProducerID(z.t.Context())
	require.NoError(z.t, err)
	described, err := admin.DescribeProducers(z.t.Context(), kadm.TopicsSet{"t": {0: {}}})
	require.NoError(z.t, err)
	require.Equal(z.t, committed, described["t"].Partitions[0].ActiveProducers[producer].CurrentTxnStartOffset)
	marked := call[*kmsg.WriteTxnMarkersResponse](z, 2, &kmsg.WriteTxnMarkersRequest{
		Version: 1,
		Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID:    producer,
			ProducerEpoch: epoch,
			Topics:        []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{9, 0}}},
		}},
	})
	results := marked.Markers[0].Topics[0].Partitions
	require.Equal(z.t, []int16{kerr.UnknownTopicOrPartition.Code, 0}, []int16{results[0].ErrorCode, results[1].ErrorCode})

	from := make(source, 100)
	consumer := z.client("zone=z2", kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.WithHooks(from))
	ctx, cancel := context.WithTimeout(z.t.Context(), 10*time.Second)
	defer cancel()
	var offsets []int64
	for int64(len(offsets)) <= committed {
		fetches := consumer.PollFetches(ctx)
		require.NoError(z.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
	}
	consumer.Close()
	require.Equal(z.t, []int64{committed - 1, committed + 1}, offsets[committed-1:])
	for len(from) > 0 {
		require.EqualValues(z.t, 2, <-from)
	}
}

// checkRights gives the topic to the clients' address only, so the follower has no right of its own.
func (z *zoned) checkRights(logPath string) {
	conn, err := z.sim.Dial(z.t.Context(), z.sim.Address(1))
	require.NoError(z.t, err)
	host := conn.LocalAddr().(*net.TCPAddr).IP.String()
	require.NoError(z.t, conn.Close())
	allow := func(op kadm.ACLOperation) {
		created, err := z.admin.CreateACLs(z.t.Context(),
			kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:ANONYMOUS").AllowHosts(host).
				Operations(op))
		require.NoError(z.t, err)
		require.NoError(z.t, created[0].Err)
		z.sim.AwaitMetadata()
	}
	trim := func(offset int64) kmsg.DeleteRecordsResponseTopicPartition {
		return call[*kmsg.DeleteRecordsResponse](z, 2, &kmsg.DeleteRecordsRequest{
			Version:       2,
			TimeoutMillis: 10_000,
			Topics: []kmsg.DeleteRecordsRequestTopic{{
				Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}},
			}},
		}).Topics[0].Partitions[0]
	}
	allow(kadm.OpDescribe)
	require.Equal(z.t, kerr.TopicAuthorizationFailed.Code, trim(3).ErrorCode)
	allow(kadm.OpDelete)
	require.EqualValues(z.t, 2, trim(2).LowWatermark)

	log, err := os.ReadFile(logPath)
	require.NoError(z.t, err)
	lines := regexp.MustCompile(`(?m)^.*audit=.*api=(DeleteRecords|WriteTxnMarkers).*$`).FindAllString(string(log), -1)
	require.Len(z.t, lines, 3, "the marker, the denial and the deletion")
	for _, line := range lines {
		require.Contains(z.t, line, " on=2 ")
		require.Contains(z.t, line, host)
	}
}

// checkAdminTools elects a leader and moves a replica with what a steered client has learnt.
func (z *zoned) checkAdminTools() {
	admin := kadm.NewClient(z.client("zone=z2"))
	replicas := z.named(3).Replicas
	require.Equal(z.t, []int32{1, 2}, replicas)
	elected, err := admin.ElectLeaders(z.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
	require.NoError(z.t, err)
	require.ErrorIs(z.t, elected["t"][0].Err, kerr.ElectionNotNeeded)
	moved, err := admin.AlterPartitionAssignments(z.t.Context(),
		kadm.AlterPartitionAssignmentsReq{"t": {0: {replicas[0], 3}}})
	require.NoError(z.t, err)
	require.NoError(z.t, moved.Error())
	time.Sleep(5 * time.Second)
	named := z.named(3)
	require.Equal(z.t, []int32{1, 3}, named.Replicas)
	require.EqualValues(z.t, 1, named.Leader, "the zone has no replica left")
}

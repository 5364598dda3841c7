package samples

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/integration/kit"
)

// A feature is in the cluster samples from its format level on.
type feature struct {
	level int
	// write uses the feature on the release that writes the sample.
	write func(*sampleCluster)
	// check, if set, tests on this build what Expected does not show. Its result must not
	// depend on the sample's age.
	check    func(*sampleCluster)
	settings map[string]string
}

var features = []feature{
	{2, writeReplicas, checkTier, nil},
	{3, writeTransactions, checkTransactions, map[string]string{"transaction.state.log.num.partitions": "1"}},
	{4, writeAccess, checkAccess, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
	}},
	{4, writeCompactedTier, checkCompactedTier, nil},
	{4, writeMoves, nil, nil},
	// 100 years
	{4, writeDeletedTopics, checkDeletedTopic, map[string]string{"remote.recovery.window.ms": "3153600000000"}},
	{5, writeBucketTopic, writeBundle, map[string]string{"bucket.write.min.bytes": "0", "bucket.write.linger.ms": "1"}},
	{5, writeShareGroup, checkShareGroup, nil},
	{5, writeStreamsGroup, checkStreamsGroup, map[string]string{
		"group.streams.max.session.timeout.ms": "3600000", "group.streams.session.timeout.ms": "3600000",
	}},
	{5, writeSchema, checkSchema, map[string]string{"schema.registry.listeners": "http://127.0.0.1:0"}},
	// from this level on, writeBundle needs the key
	{6, writeRepair, nil, map[string]string{"bucket.write.adaptive.enable": "false"}},
	{6, writeMirror, checkMirror, nil},
	{7, writeProtection, checkProtection, nil},
	{7, writeAttachments, checkAttachments, nil},
	{8, writeWindow, checkWindow, nil},
	{8, writeBalancing, checkBalancing, nil},
	{8, writeMirrorLoss, checkMirrorLoss, nil},
	{9, writeCompressed, checkCompressed, nil},
	{10, writeArchive, checkArchive, nil},
	{11, writeKeyIndex, checkKeyIndex, nil},
}

// writeReplicas fills a local, a tiered and a compacted topic in two leader epochs, and adds groups.
func writeReplicas(c *sampleCluster) {
	c.create("local", 2, "remote.storage.enable=false")
	c.create("tiered", 1, "local.retention.bytes=1")
	c.create("compacted", 1, "cleanup.policy=compact", "remote.storage.enable=false", "min.cleanable.dirty.ratio=0.01")
	produce(c.t, c.Node(1).Addr, "tiered", 1, 50)
	c.Node(c.Leader("tiered", 0)).Restart(false)
	c.AwaitInSync("local", "tiered", "compacted")
	produce(c.t, c.Node(1).Addr, "tiered", 1, 50)
	produce(c.t, c.Node(1).Addr, "local", 2, 50)
	c.awaitOnlyInTier("tiered", 50)
	c.overwrite("compacted")
	trimmed, err := c.admin.DeleteRecords(c.t.Context(), kadm.OffsetsList{{Topic: "tiered", At: 3}}.Offsets())
	require.NoError(c.t, err)
	require.NoError(c.t, trimmed.Error())
	fillGroups(c.t, c.Node(1))
}

func checkTier(c *sampleCluster) {
	// Early releases wrote no backup, and others were stopped before they had saved all group offsets.
	c.run("tier", "flush", "tiered")
	c.run("tier", "verify")
	c.seal("tiered")
	c.awaitOnlyInTier("tiered", 100)
}

// seal writes two records, of which the second starts a new segment.
func (c *sampleCluster) seal(topic string) {
	for range 2 {
		c.Write(topic, 0, strings.Repeat("x", 3000))
	}
}

// awaitOnlyInTier waits until the records before an offset have left the leader's disk.
func (c *sampleCluster) awaitOnlyInTier(topic string, offset int64) {
	c.await(topic+" leaves the disk", func() bool {
		starts, err := c.admin.ListLocalLogStartOffsets(c.t.Context(), topic)
		return err == nil && starts[topic][0].Offset >= offset
	})
}

// overwrite writes five keys four times, and waits until compaction has removed the first values.
func (c *sampleCluster) overwrite(topic string) {
	producer := c.Client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var end int64
	for i := range 20 {
		r := kgo.KeyStringRecord(fmt.Sprint("key-", i%5), fmt.Sprint(i, strings.Repeat("x", 900)))
		require.NoError(c.t, producer.ProduceSync(c.t.Context(), r).FirstErr())
		end = r.Offset + 1
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*kit.ClusterTimeout)
	defer cancel()
	c.await(topic+" is compacted", func() bool { return len(read(ctx, c.t, c.Node(1).Addr, topic, 0, 0, end)) <= 15 })
}

// unfinishedTopic has an open transaction. Expected leaves it out, because the
// transaction's timeout adds a marker.
const unfinishedTopic = "unfinished"

func (c *sampleCluster) transactional(topic string) *kgo.Client {
	return c.Client(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic), kgo.TransactionTimeout(10*time.Minute))
}

// writeTransactions leaves ended transactions in the tier and on the disks, and one open.
func writeTransactions(c *sampleCluster) {
	c.create("finished", 1, "local.retention.bytes=1")
	c.create(unfinishedTopic, 1, "remote.storage.enable=false")
	finished, unfinished := c.transactional("finished"), c.transactional(unfinishedTopic)
	for _, producer := range []*kgo.Client{finished, unfinished} {
		kit.Transact(c.t, producer, kgo.TryAbort, "aborted")
		kit.Transact(c.t, producer, kgo.TryCommit, "committed")
	}
	c.readCommitted("finished", 1) // waits for the marker
	c.seal("finished")
	c.awaitOnlyInTier("finished", 4)
	require.NoError(c.t, unfinished.BeginTransaction())
	require.NoError(c.t, unfinished.ProduceSync(c.t.Context(), kgo.StringRecord("open")).FirstErr())
}

func checkTransactions(c *sampleCluster) {
	require.Equal(c.t, "committed", c.readCommitted("finished", 1)[0])
	// Only the coordinator's stored state can abort the open transaction, which holds readers back.
	kit.Transact(c.t, c.transactional(unfinishedTopic), kgo.TryCommit, "after")
	require.Equal(c.t, []string{"committed", "after"}, c.readCommitted(unfinishedTopic, 2))
	require.Equal(c.t, []string{"aborted", "committed", "open", "after"}, c.Read(unfinishedTopic, 0, 4))
}

func (c *sampleCluster) readCommitted(topic string, count int) []string {
	return c.Read(topic, 0, count, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

const password = "the password of a sample"

func (c *sampleCluster) file(name, text string) string {
	path := filepath.Join(c.t.TempDir(), name)
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func writeAccess(c *sampleCluster) {
	c.run("user", "set", "alice", "--password-file", c.file("password", password))
	c.run("acl", "grant", "--principal", "User:alice", "--operation", "Describe", "--topic", "local")
	c.run("quota", "set", "--user", "alice", "producer_byte_rate=1000000")
}

func checkAccess(c *sampleCluster) {
	addr := strings.TrimPrefix(c.Node(1).Ready.Listeners[1], "SASL_PLAINTEXT://")
	alice := client(c.t, addr, kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism()))
	topics, err := kadm.NewClient(alice).ListTopics(c.t.Context())
	require.NoError(c.t, err)
	require.Equal(c.t, []string{"local"}, topics.Names())
	quotas, err := c.admin.DescribeClientQuotas(c.t.Context(), false, nil)
	require.NoError(c.t, err)
	require.Equal(c.t, kadm.DescribedClientQuotas{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Values: kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 1e6}},
	}}, quotas)
}

// writeCompactedTier moves a compacted log to the tier, and has it compacted again there.
func writeCompactedTier(c *sampleCluster) {
	c.create("table", 1, "cleanup.policy=compact", "remote.storage.enable=false", "min.cleanable.dirty.ratio=0.01")
	c.overwrite("table")
	c.run("topic", "alter", "table", "--config", "remote.storage.enable=true", "--config", "local.retention.bytes=1")
	c.awaitOnlyInTier("table", 15)
	c.overwrite("table")
	c.awaitOnlyInTier("table", 35)
}

func checkCompactedTier(c *sampleCluster) { c.overwrite("table") }

// writeMoves gives replicas to a fourth node, and retires that node again.
func writeMoves(c *sampleCluster) {
	s := c.Add(map[string]string{"broker.rack": "zone-3"})
	s.Build = c.Node(1).Build
	c.linkBucket(s)
	c.Start(4)
	c.run("cluster", "rebalance", "--execute")
	c.run("cluster", "drain", "4")
	require.Zero(c.t, s.Stop())
	c.await("node 4 is forgotten", func() bool {
		_, _, code := kit.Run(s.Build, "cluster", "forget", "4", "-b", c.Node(1).Addr)
		return code == 0
	})
}

// writeDeletedTopics deletes two tiered topics, and recovers one of them from the store.
func writeDeletedTopics(c *sampleCluster) {
	for _, topic := range []string{"recovered", "deleted"} {
		c.create(topic, 1, "local.retention.bytes=1")
		c.Write(topic, 0, "kept")
		c.seal(topic)
		c.awaitOnlyInTier(topic, 1)
		_, err := c.admin.DeleteTopic(c.t.Context(), topic)
		require.NoError(c.t, err)
		c.Await(topic+" is gone", func(m *kmsg.MetadataResponse) bool { return kit.PartitionsOf(m, topic) == nil })
	}
	c.undelete("recovered")
}

func checkDeletedTopic(c *sampleCluster) { c.undelete("deleted") }

func (c *sampleCluster) undelete(topic string) {
	c.run("tier", "recover", "--topic", topic, "--execute")
	c.run("tier", "resume")
	require.Equal(c.t, "kept", c.Read(topic, 0, 1)[0])
}

func writeBucketTopic(c *sampleCluster) {
	c.create("bundled", 1, "write.path=bucket")
	writeBundle(c)
}

func writeBundle(c *sampleCluster) {
	producer := c.Client(kgo.DefaultProduceTopic("bundled"), kgo.ClientID("zone=zone-1"))
	c.await("a bundle is written", func() bool {
		producer.ForceMetadataRefresh()
		require.NoError(c.t, producer.ProduceSync(c.t.Context(), kgo.StringRecord("bundled")).FirstErr())
		return c.Node(1).Metric("strandline_bucket_bundled_bytes_total") > 0
	})
}

// writeShareGroup finishes three of five records, so the stored state has gaps.
func writeShareGroup(c *sampleCluster) {
	const accept, release, reject = 1, 2, 3
	c.create("jobs", 1)
	c.Write("jobs", 0, kit.Numbered("job", 5)...)
	c.await("the share group starts at 0", func() bool {
		resets, err := c.admin.AlterShareGroupOffsets(c.t.Context(), "workers", kadm.OffsetsList{{Topic: "jobs"}}.Offsets())
		return err == nil && resets.Error() == nil
	})
	counts, topic, leader := c.acquire()
	require.Len(c.t, counts, 5)
	req := &kmsg.ShareAcknowledgeRequest{
		GroupID:           new("workers"),
		MemberID:          new("worker"),
		ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					{LastOffset: 4, AcknowledgeTypes: []int8{accept, release, accept, reject, release}},
				},
			}},
		}},
	}
	resp, err := req.RequestWith(c.t.Context(), leader)
	require.NoError(c.t, err)
	require.Zero(c.t, resp.ErrorCode)
	require.Zero(c.t, resp.Topics[0].Partitions[0].ErrorCode)
}

func checkShareGroup(c *sampleCluster) {
	counts, _, _ := c.acquire()
	require.Equal(c.t, map[int64]int16{1: 2, 4: 2}, counts)
}

// acquire opens a share session, and returns the delivery count of each offset that it gets.
func (c *sampleCluster) acquire() (counts map[int64]int16, topic kadm.TopicID, leader *kgo.Broker) {
	topics, err := c.admin.ListTopics(c.t.Context(), "jobs")
	require.NoError(c.t, err)
	counts, topic = map[int64]int16{}, topics["jobs"].ID
	cl, req := c.Client(), &kmsg.ShareFetchRequest{
		GroupID:       new("workers"),
		MemberID:      new("worker"),
		MaxWaitMillis: 5000,
		MinBytes:      1,
		MaxBytes:      1 << 20,
		MaxRecords:    10,
		BatchSize:     10,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
		}},
	}
	c.await("records are acquired", func() bool {
		leader = cl.Broker(int(c.Leader("jobs", 0)))
		resp, err := req.RequestWith(c.t.Context(), leader)
		if err != nil || len(resp.Topics) == 0 {
			return false
		}
		for _, a := range resp.Topics[0].Partitions[0].AcquiredRecords {
			for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
				counts[offset] = a.DeliveryCount
			}
		}
		return len(counts) > 0
	})
	return counts, topic, leader
}

func (c *sampleCluster) coordinator(group string) *kgo.Broker {
	return c.Client().Broker(int(c.admin.FindGroupCoordinators(c.t.Context(), group)[group].NodeID))
}

// writeStreamsGroup leaves a member that has the tasks of both partitions of "local".
func writeStreamsGroup(c *sampleCluster) {
	none := []kmsg.TaskIDs{}
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group:                  "app",
		MemberID:               "instance",
		ProcessID:              new("process"),
		RebalanceTimeoutMillis: 60000,
		ActiveTasks:            none,
		StandbyTasks:           none,
		WarmupTasks:            none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{"local"},
			}},
		},
	}
	c.await("the member has tasks", func() bool {
		resp, err := req.RequestWith(c.t.Context(), c.coordinator("app"))
		if err != nil || resp.ErrorCode != 0 {
			return false
		}
		req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
		return len(resp.ActiveTasks) > 0
	})
}

func checkStreamsGroup(c *sampleCluster) {
	var resp *kmsg.StreamsGroupDescribeResponse
	c.await("the Streams group is described", func() bool {
		var err error
		resp, err = (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}}).RequestWith(c.t.Context(),
			c.coordinator("app"))
		return err == nil && resp.Groups[0].ErrorCode == 0
	})
	group := resp.Groups[0]
	require.Equal(c.t, []string{"local"}, group.Topology.Subtopologies[0].SourceTopics)
	require.Len(c.t, group.Members, 1)
	require.Equal(c.t, []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{0, 1}}},
		group.Members[0].Assignment.ActiveTasks)
}

func writeSchema(c *sampleCluster) {
	c.run("schema", "register", "jobs-value",
		c.file("job.avsc", `{"type":"record","name":"Job","fields":[{"name":"priority","type":"int"}]}`))
}

func checkSchema(c *sampleCluster) {
	require.Contains(c.t, c.run("schema", "get", "jobs-value"), "priority")
}

// writeRepair has a lost object uploaded again. The local copies then go, so only the repair holds its records.
func writeRepair(c *sampleCluster) {
	c.create("repaired", 1)
	c.Write("repaired", 0, "kept")
	c.seal("repaired")
	var object struct{ Key, State string }
	c.await("an object is uploaded", func() bool {
		first, _, _ := strings.Cut(c.run("tier", "ls", "repaired", "-o", "json"), "\n")
		return json.Unmarshal([]byte(first), &object) == nil && object.State == "live"
	})
	require.NoError(c.t, os.Remove(filepath.Join(c.dir, "bucket", object.Key)))
	c.await("the object is repaired", func() bool {
		_, _, code := kit.Run(c.Node(1).Build, "tier", "verify", "repaired", "-b", c.Node(1).Addr)
		return code == 0
	})
	c.run("topic", "alter", "repaired", "--config", "local.retention.bytes=1")
	c.awaitOnlyInTier("repaired", 1)
}

// writeMirror copies an aborted, a committed and an open transaction from a lone broker.
func writeMirror(c *sampleCluster) {
	source := kit.Start(c.t, map[string]string{"listeners": "PLAINTEXT://" + c.ports.mirrorSource()})
	c.source = source
	producer := client(c.t, source.Addr, kgo.TransactionalID("source"), kgo.DefaultProduceTopic("mirrored"),
		kgo.TransactionTimeout(10*time.Minute))
	_, err := kadm.NewClient(producer).CreateTopic(c.t.Context(), 1, 1,
		map[string]*string{"retention.ms": new("-1")}, "mirrored")
	require.NoError(c.t, err)
	kit.Transact(c.t, producer, kgo.TryAbort, "aborted")
	kit.Transact(c.t, producer, kgo.TryCommit, "committed")
	require.NoError(c.t, producer.BeginTransaction())
	require.NoError(c.t, producer.ProduceSync(c.t.Context(), kgo.StringRecord("open")).FirstErr())
	c.run("mirror", "create", "old", "--source", source.Addr)
	c.await("the records and markers are copied", func() bool {
		ends, err := c.admin.ListEndOffsets(c.t.Context(), "mirrored")
		return err == nil && ends["mirrored"][0].Offset == 5
	})
}

// checkMirror requires that the copy is read-only until a failover, which aborts the open transaction.
func checkMirror(c *sampleCluster) {
	refused := c.Client(kgo.DefaultProduceTopic("mirrored")).ProduceSync(c.t.Context(), kgo.StringRecord("refused"))
	require.ErrorIs(c.t, refused.FirstErr(), kerr.PolicyViolation)
	c.run("mirror", "failover", "old", "--topic", "mirrored", "--execute")
	c.Write("mirrored", 0, "after")
	require.Equal(c.t, []string{"committed", "after"}, c.readCommitted("mirrored", 2))
}

func writeProtection(c *sampleCluster) {
	c.create("ledger", 1, "deletion.protection=true")
	c.Write("ledger", 0, "kept")
}

func checkProtection(c *sampleCluster) {
	_, err := c.admin.DeleteTopic(c.t.Context(), "ledger")
	require.ErrorIs(c.t, err, kerr.PolicyViolation)
	c.run("topic", "alter", "ledger", "--config", "deletion.protection=false")
	_, err = c.admin.DeleteTopic(c.t.Context(), "ledger")
	require.NoError(c.t, err)
}

// runTimeWindow is 101 years, and so differs from the window in the nodes' settings.
const runTimeWindow = "3185136000000"

func writeWindow(c *sampleCluster) {
	c.run("cluster", "config", "set", "remote.recovery.window.ms="+runTimeWindow)
}

func checkWindow(c *sampleCluster) {
	require.Contains(c.t, kit.JSONFields(c.run("tier", "status", "-o", "json"), "recoveryWindowMs"), runTimeWindow)
}

func writeBalancing(c *sampleCluster) {
	c.run("cluster", "config", "set", "auto.rebalance.enable=true", "auto.rebalance.by=load")
}

func checkBalancing(c *sampleCluster) {
	require.Regexp(c.t, `auto\.rebalance\.by\W+load`, c.run("cluster", "config", "list", "auto.rebalance.by"))
}

func writeMirrorLoss(c *sampleCluster) {
	c.overtakeMirror("skipped", "retention.ms=-1")
	checkMirrorLoss(c)
}

// overtakeMirror gives the source a topic, and has it delete 77 records while the mirror cannot reach it.
func (c *sampleCluster) overtakeMirror(topic, retention string) {
	onSource := func(input string, args ...string) {
		_, stderr, code := c.source.CLI(input, args...)
		require.Zero(c.t, code, stderr)
	}
	moveSource := func(addr string) {
		c.source.Set("listeners", "PLAINTEXT://"+addr)
		c.source.Restart(false)
	}
	awaitEnd := func(offset int64) {
		c.await("the records are copied", func() bool {
			ends, err := c.admin.ListEndOffsets(c.t.Context(), topic)
			return err == nil && ends[topic][0].Offset == offset
		})
	}
	onSource("", "topic", "create", topic, "--partitions", "1", "--config", retention)
	onSource("copied\n", "produce", topic)
	awaitEnd(1)
	moveSource("127.0.0.1:0")
	onSource(strings.Repeat("lost\n", 77), "produce", topic)
	onSource("copied\n", "produce", topic)
	onSource("", "topic", "trim", topic, "--before", "78", "--execute")
	moveSource(c.ports.mirrorSource())
	awaitEnd(79)
}

func checkMirrorLoss(c *sampleCluster) {
	c.await("the status names the skipped offsets", func() bool {
		out, _, _ := c.Node(1).CLI("", "mirror", "status", "old")
		return strings.Contains(out, " 77 ")
	})
}

// writeCompressed leaves a partition with objects of both forms, and compressed rewrites.
func writeCompressed(c *sampleCluster) {
	const zstd = "remote.compression.type=zstd"
	c.create("compressed", 1, "local.retention.bytes=1")
	c.seal("compressed")
	c.awaitOnlyInTier("compressed", 1)
	c.run("topic", "alter", "compressed", "--config", zstd)
	c.create("compressed-table", 1, zstd, "remote.storage.enable=true", "cleanup.policy=compact",
		"min.cleanable.dirty.ratio=0.01")
	checkCompressed(c)
}

func checkCompressed(c *sampleCluster) {
	c.overwrite("compressed-table")
	c.seal("compressed")
	c.awaitOnlyInTier("compressed", 3)
	c.await("the status shows a saving", func() bool {
		return strings.Contains(c.run("tier", "status", "compressed"), "uncompressed")
	})
}

// writeArchive leaves a mirror topic with a record that its source has deleted, and a gap behind that.
func writeArchive(c *sampleCluster) {
	c.run("cluster", "config", "set", "log.retention.ms=100y")
	c.run("mirror", "alter", "old", "--own-retention")
	c.overtakeMirror("archived", "retention.ms=99y")
}

// checkArchive requires that a failover keeps the records, the gap and the retention.
func checkArchive(c *sampleCluster) {
	require.Contains(c.t, c.run("topic", "describe", "archived", "-o", "json"), "mirror.own.retention")
	c.run("mirror", "failover", "old", "--topic", "archived", "--execute")
	require.Equal(c.t, "copied\ncopied\n", c.run("consume", "archived", "--exit-at-end", "--accept-gap"))
	described := c.run("topic", "describe", "archived")
	require.Contains(c.t, described, "1 to 77 of partition 0")
	require.Regexp(c.t, `retention.ms +3153600000000 `, described)
}

// writeKeyIndex leaves a partition with a plain and a compressed object that have a key index.
func writeKeyIndex(c *sampleCluster) {
	c.create("indexed", 1, "remote.key.index.enable=true", "local.retention.ms=1")
	producer := c.Client(kgo.DefaultProduceTopic("indexed"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, compression := range []string{"none", "zstd"} {
		c.run("topic", "alter", "indexed", "--config", "remote.compression.type="+compression)
		value := make([]byte, 2000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		record := kgo.KeyStringRecord(compression, hex.EncodeToString(value))
		require.NoError(c.t, producer.ProduceSync(c.t.Context(), record).FirstErr())
		c.run("tier", "flush", "indexed")
	}
	c.awaitOnlyInTier("indexed", 2)
}

// checkKeyIndex requires that a search finds a key, and reads no object for a key that none has.
func checkKeyIndex(c *sampleCluster) {
	search := func(key string) string {
		return c.run("consume", "indexed", "--search", key, "--in", "exact", "--exit-at-end", "--format", "%o")
	}
	require.Equal(c.t, "0", search("none"))
	require.Equal(c.t, "1", search("zstd"))
	const readBytesMetric = "strandline_remote_read_bytes_total"
	leader := c.Node(c.Leader("indexed", 0))
	before := leader.Metric(readBytesMetric)
	require.Empty(c.t, search("absent"))
	require.Equal(c.t, before, leader.Metric(readBytesMetric))
}

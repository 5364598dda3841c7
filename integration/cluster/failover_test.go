package cluster

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// briefSession is for the tests that wait until a session has ended. It still outlasts a stall of a busy machine.
const briefSession = 12 * time.Second

// With endlessSessions, only evidence or a hand-over can move a leader within a test.
var (
	endlessSessions = map[string]string{"broker.session.timeout.ms": "600000"}
	briefSessions   = map[string]string{
		"broker.session.timeout.ms":    fmt.Sprint(briefSession.Milliseconds()),
		"broker.heartbeat.interval.ms": "300",
		"offsets.topic.num.partitions": "1",
	}
)

// creationOn builds the request for a topic with one partition.
func creationOn(topic string, replicas ...int32) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = 4, []kmsg.CreateTopicsRequestTopic{{
		Topic:             topic,
		NumPartitions:     -1,
		ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}
	return req
}

// createLedBy creates such a topic on three brokers.
func createLedBy(t testing.TB, c *kit.Cluster, topic string, leader int32) {
	req := creationOn(topic, leader, leader%3+1, (leader+1)%3+1)
	require.Zero(t, kit.Dial(t, c.Node(leader).Addr).Call(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	c.AwaitInSync(topic)
}

// produceOfValue builds a request with one record for partition 0.
func produceOfValue(topic string, acks int16, value string) *kmsg.ProduceRequest {
	record := kmsg.Record{Value: []byte(value)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	batch := (&kmsg.RecordBatch{
		Magic:          2,
		FirstTimestamp: now,
		MaxTimestamp:   now,
		ProducerID:     -1,
		ProducerEpoch:  -1,
		FirstSequence:  -1,
		NumRecords:     1,
		Records:        record.AppendTo(nil),
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	req := kit.Produce(11, topic, 0, batch)
	req.Acks = acks
	return req
}

// soleErrorCode returns the code of a response about one partition or group.
func soleErrorCode(resp kmsg.Response) int16 {
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.ListOffsetsResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	}
	return resp.(*kmsg.OffsetFetchResponse).ErrorCode
}

func awaitReadyz(t testing.TB, s *kit.Server) {
	kit.Eventually(t, kit.ClusterTimeout, "/readyz answers 200", func() bool {
		code, _ := s.Get("/readyz")
		return code == http.StatusOK
	})
}

func TestKilledLeaderIsReplacedWithinItsSession(t *testing.T) {
	c := kit.StartCluster(t, 3, endlessSessions)
	for shift, topic := range []string{"controller", "other"} {
		victim := (c.Controller()+int32(shift)-1)%3 + 1
		createLedBy(t, c, topic, victim)
		c.Write(topic, 0, "before")
		c.Node(victim).Kill()
		c.Write(topic, 0, "after")
		c.Start(victim)
		c.AwaitInSync(topic)
		require.Equal(t, []string{"before", "after"}, c.Read(topic, 0, 2))
	}
}

// A frozen process keeps its sockets, so only a timeout can replace it.
func TestFrozenLeaderIsReplacedAtTheDefaultTimeouts(t *testing.T) {
	c := kit.NewCluster(t, 3, nil).WithDefaultTimeouts()
	c.Start()
	victim := c.Controller()
	createLedBy(t, c, "t", victim)
	c.Write("t", 0, "before")
	c.Node(victim).Freeze()
	successor := kit.Dial(t, c.Node(c.Leader("t", 0)).Addr)
	kit.Eventually(t, kit.ClusterTimeout, "the successor accepts", func() bool {
		return soleErrorCode(successor.Call(produceOfValue("t", -1, "after"))) == 0
	})
	c.Node(victim).Signal(syscall.SIGCONT)
	c.AwaitInSync("t")
	require.Equal(t, []string{"before", "after"}, c.Read("t", 0, 2))
}

// RP-03. The other nodes are frozen when the old leader wakes, so it cannot learn
// of its successor.
func TestThawedLeaderAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, briefSessions)
	_, _ = kadm.NewClient(c.Client()).FetchOffsets(t.Context(), "g") // creates the topic
	c.AwaitInSync("__consumer_offsets")
	old := c.Leader("__consumer_offsets", 0)
	createLedBy(t, c, "t", old)
	c.Write("t", 0, "before")
	probes := []struct {
		req  kmsg.Request
		want *kerr.Error
	}{
		{produceOfValue("t", 1, "stale"), kerr.NotLeaderForPartition},
		{produceOfValue("t", -1, "stale"), kerr.NotLeaderForPartition},
		{&kmsg.ListOffsetsRequest{
			Version:   2,
			ReplicaID: -1,
			Topics: []kmsg.ListOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}},
			},
		}, kerr.NotLeaderForPartition},
		{&kmsg.OffsetFetchRequest{Version: 5, Group: "g"}, kerr.NotCoordinator},
	}
	socket := kit.Dial(t, c.Node(old).Addr)
	for _, read := range probes[2:] {
		kit.Eventually(t, kit.ClusterTimeout, "the leader answers", func() bool {
			return soleErrorCode(socket.Call(read.req)) == 0
		})
	}

	c.Node(old).Freeze()
	successor := kit.Dial(t, c.Node(c.Leader("t", 0)).Addr)
	kit.Eventually(t, kit.ClusterTimeout, "the successor accepts", func() bool {
		return soleErrorCode(successor.Call(produceOfValue("t", -1, "after"))) == 0
	})
	for _, s := range c.Nodes {
		s.Freeze()
	}
	c.Node(old).Signal(syscall.SIGCONT)
	for _, p := range probes {
		require.Equal(t, p.want.Code, soleErrorCode(socket.Call(p.req)), "%T", p.req)
	}
	_, body := c.Node(old).Get("/readyz")
	require.Contains(t, kit.JSONFields(body, "ready"), "false")
	for _, s := range c.Nodes {
		s.Signal(syscall.SIGCONT)
	}
	c.AwaitInSync("t")
	c.Write("t", 0, "last")
	require.Equal(t, []string{"before", "after", "last"}, c.Read("t", 0, 3))
}

// OP-07
func TestRollingRestartPacedByReadyz(t *testing.T) {
	set := maps.Clone(endlessSessions)
	set["remote.store.url"] = "file://" + t.TempDir()
	set["remote.log.manager.task.interval.ms"] = "100"
	set["remote.manifest.interval.ms"] = "100"
	c := kit.StartCluster(t, 3, set)
	c.CreateTopic("t", 6, 3, "remote.storage.enable=true", "segment.ms=50") // so that stops meet uploads
	requireNoAlarm := func(s *kit.Server) {
		require.NotRegexp(t, "level=ERROR|a metadata change failed", s.Log())
	}
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	var acked []string
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() {
		// The pace leaves the processors to the node that restarts.
		for pace := time.Tick(10 * time.Millisecond); ; <-pace {
			value := fmt.Sprint(len(acked))
			err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr()
			acked = append(acked, value)
			select {
			case <-stop:
			default:
				if err == nil {
					continue
				}
			}
			done <- err
			return
		}
	}()
	rounds := int32(1)
	if kit.Long() {
		rounds = 5
	}
	for i := range 3 * rounds {
		id := i%3 + 1
		require.Zero(t, c.Node(id).Stop())
		requireNoAlarm(c.Node(id))
		require.NotContains(t, c.Node(id).Log(), "without handing partitions over")
		c.Start(id)
		awaitReadyz(t, c.Node(id))
		for _, p := range kit.PartitionsOf(c.Metadata(id), "t") {
			require.Len(t, p.ISR, 3, "node %d is ready", id)
		}
	}
	close(stop)
	require.NoError(t, <-done)
	require.Equal(t, acked, c.Read("t", 0, len(acked)))
	kit.Eventually(t, kit.ClusterTimeout, "segments are uploaded", func() bool {
		return len(kit.Files(t, strings.TrimPrefix(set["remote.store.url"], "file://"), ".seg")) > 0
	})
	for _, s := range c.Nodes {
		requireNoAlarm(s)
	}
}

// OP-07
func TestReadyzWaitsForISRsThatHaveALeader(t *testing.T) {
	c := kit.StartCluster(t, 3, endlessSessions)
	createLedBy(t, c, "t", 1)
	c.Write("t", 0, "a")
	require.Zero(t, c.Node(3).Stop())
	c.Write("t", 0, "b")
	c.Node(1).Freeze()
	c.Start(3)
	kit.Eventually(t, kit.ClusterTimeout, "/readyz names the replica", func() bool {
		code, body := c.Node(3).Get("/readyz")
		require.Equal(t, http.StatusServiceUnavailable, code)
		return strings.Contains(body, "t-0")
	})
	// Both members of the ISR crash, and the last leader stays away.
	c.Node(2).Kill()
	c.Node(1).Kill()
	c.Start(2)
	awaitReadyz(t, c.Node(3))
	require.EqualValues(t, -1, kit.PartitionsOf(c.Metadata(3), "t")[0].Leader)
}

func requireOrderlyExit(t *testing.T, s *kit.Server) {
	require.Zero(t, s.Wait(time.Minute))
	require.NotContains(t, s.Log(), "level=ERROR")
	require.Len(t, kit.Files(t, s.Dir, ".kafka_cleanshutdown"), 1)
}

func TestAllNodesStopTogether(t *testing.T) {
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("t", 3, 3)
	c.Write("t", 0, "kept")
	for _, s := range c.Nodes {
		s.Signal(syscall.SIGTERM)
	}
	for _, s := range c.Nodes {
		requireOrderlyExit(t, s)
	}
	c.Start()
	require.Equal(t, []string{"kept"}, c.Read("t", 0, 1))

	c.Node(1).Freeze()
	c.Node(2).Freeze()
	c.Node(3).Signal(syscall.SIGTERM)
	requireOrderlyExit(t, c.Node(3))
}

func TestBrokersServeWithoutTheirController(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 1, briefSessions)
	c.Node(1).Set("process.roles", "controller")
	c.Node(1).Set("listeners", "CONTROLLER://"+c.Site(1).Controller)
	for range 2 {
		s := c.Add(map[string]string{"process.roles": "broker"})
		s.Set("listeners", "PLAINTEXT://"+s.Addr)
	}
	c.Start()
	c.CreateTopic("t", 1, 2)
	socket := kit.Dial(t, c.Node(c.Leader("t", 0)).Addr)
	c.Node(1).Freeze()
	frozen := time.Now()
	kit.Eventually(t, kit.ClusterTimeout, "the leader accepts after its session", func() bool {
		return time.Since(frozen) > briefSession && soleErrorCode(socket.Call(produceOfValue("t", -1, "v"))) == 0
	})
	c.Node(1).Signal(syscall.SIGCONT)
	c.CreateTopic("later", 1, 2)
	require.NotContains(t, c.Node(1).Log(), "broker fenced")
}

func TestLastNodeServesAndStopsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, briefSessions)
	createLedBy(t, c, "t", 3)
	c.Node(1).Signal(syscall.SIGKILL)
	c.Node(2).Kill()
	socket := kit.Dial(t, c.Node(3).Addr)
	create := &kmsg.CreateTopicsRequest{
		Version:       4,
		TimeoutMillis: 2200,
		Topics:        []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}},
	}
	for began := time.Now(); time.Since(began) < briefSession; {
		require.Equal(t, kerr.RequestTimedOut.Code, socket.Call(create).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	}
	kit.Eventually(t, kit.ClusterTimeout, "the leader accepts", func() bool {
		return soleErrorCode(socket.Call(produceOfValue("t", 1, "v"))) == 0
	})
	create.TimeoutMillis = 60000
	socket.Send(create)
	c.Node(3).Signal(syscall.SIGTERM)
	requireOrderlyExit(t, c.Node(3))
}

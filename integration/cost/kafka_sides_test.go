package cost

import (
	"crypto/tls"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// side is the cluster of Strandline or of Kafka.
type side struct {
	name   string
	nodes  []node // broker i is at index i-1
	topics map[string]bool
	// login has the options with which an application connects.
	login []kgo.Opt
	// tlsAddr and tlsConfig reach the listener of setup.offersTLS.
	tlsAddr   string
	tlsConfig *tls.Config
}

type node struct {
	process
	addr, dir string
}

type process interface {
	Pid() int
	Kill()
	Spawn()
}

func (s *side) pids() (pids []int) {
	for _, n := range s.nodes {
		pids = append(pids, n.Pid())
	}
	return pids
}

// admin returns a new client, which has no cached metadata. The caller closes it.
func (s *side) admin(b *testing.B) *kadm.Client {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(s.nodes[0].addr))
	require.NoError(b, err)
	return admin
}

// client returns an application's client, which closes with the part. It waits as long for records and for a batch to
// fill as Java's clients do.
func (s *side) client(b *testing.B, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(s.login, []kgo.Opt{
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.ProducerLinger(5 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Balancers(kgo.RangeBalancer()),
		kgo.DisableClientMetrics(),
	}, opts)...)
	require.NoError(b, err)
	b.Cleanup(client.Close)
	return client
}

// ensureTopic creates a topic with a replica on every broker, unless an earlier part has.
func (s *side) ensureTopic(b *testing.B, topic string, partitions int32, configs map[string]any) (created bool) {
	if s.topics[topic] {
		return false
	}
	set := map[string]*string{}
	for key, value := range configs {
		set[key] = new(fmt.Sprint(value))
	}
	admin := s.admin(b)
	defer admin.Close()
	_, err := admin.CreateTopic(b.Context(), partitions, int16(len(s.nodes)), set, topic)
	require.NoError(b, err)
	s.topics[topic] = true
	s.leaders(b, topic)
	s.logStart(b, topic) // waits until the leaders serve
	return true
}

func (s *side) deleteTopics(b *testing.B) { s.deleteTopicsExcept(b, "") }

func (s *side) deleteTopicsExcept(b *testing.B, kept string) {
	admin := s.admin(b)
	defer admin.Close()
	for topic := range s.topics {
		if topic == kept {
			continue
		}
		_, err := admin.DeleteTopic(b.Context(), topic)
		require.NoError(b, err)
		delete(s.topics, topic)
	}
}

// leaders returns the address of each partition's leader. It waits until all brokers agree on
// them, and all replicas are in sync.
func (s *side) leaders(b *testing.B, topic string) (addrs []string) {
	kit.Eventually(b, 3*time.Minute, s.name+" has all replicas of "+topic+" in sync", func() bool {
		addrs = s.leadersKnownTo(s.nodes[0], topic)
		disagrees := func(n node) bool { return !slices.Equal(addrs, s.leadersKnownTo(n, topic)) }
		return len(addrs) > 0 && !slices.ContainsFunc(s.nodes[1:], disagrees)
	})
	return addrs
}

// partitionsKnownTo returns nothing unless the broker answers.
func partitionsKnownTo(n node, topic string) []kmsg.MetadataResponseTopicPartition {
	conn, err := dialRaw(n.addr, 0)
	if err != nil {
		return nil
	}
	defer conn.Close()
	resp, err := conn.call(&kmsg.MetadataRequest{Version: 8})
	if err != nil {
		return nil
	}
	return kit.PartitionsOf(resp.(*kmsg.MetadataResponse), topic)
}

// leadersKnownTo returns nothing unless the broker lists all replicas as in sync.
func (s *side) leadersKnownTo(n node, topic string) []string {
	partitions := partitionsKnownTo(n, topic)
	addrs := make([]string, len(partitions))
	for _, p := range partitions {
		if p.Leader < 1 || len(p.ISR) < len(p.Replicas) {
			return nil
		}
		addrs[p.Partition] = s.nodes[p.Leader-1].addr
	}
	return addrs
}

// logStart returns the lowest start offset of a topic's partitions.
func (s *side) logStart(b *testing.B, topic string) int64 {
	var offsets []int64
	kit.Eventually(b, kit.ClusterTimeout, s.name+" lists the offsets of "+topic, func() bool {
		admin := s.admin(b)
		defer admin.Close()
		starts, err := admin.ListStartOffsets(b.Context(), topic)
		if err != nil || starts.Error() != nil {
			return false
		}
		starts.Each(func(o kadm.ListedOffset) { offsets = append(offsets, o.Offset) })
		return len(offsets) > 0
	})
	return slices.Min(offsets)
}

// folderOf returns the first broker's folder of partition 0.
func (s *side) folderOf(topic string) string {
	return filepath.Join(s.nodes[0].dir, "logs", topic+"-0")
}

// segments returns the first broker's files with the records of partition 0, oldest first.
func (s *side) segments(b *testing.B, topic string) (paths []string) {
	dir := s.folderOf(topic)
	for _, name := range slices.Sorted(maps.Keys(kit.Files(b, dir, ".log"))) {
		paths = append(paths, filepath.Join(dir, name))
	}
	require.NotEmpty(b, paths, dir)
	return paths
}

// residentMB returns the mean resident memory of the brokers.
func (s *side) residentMB(b *testing.B) float64 {
	var bytes int64
	for _, pid := range s.pids() {
		bytes += kit.ProcessOf(b, pid).ResidentBytes
	}
	return float64(bytes) / 1e6 / float64(len(s.nodes))
}

package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/tiering/restoreddisks"
)

// awaitRefusal waits until the leader of partition 0 refuses a write for a reason. The
// batch has no records, so a leader that takes writes gives another error.
func (s *site) awaitRefusal(topic string, why error) {
	s.t.Helper()
	client := s.client()
	defer client.Close()
	empty := (&kmsg.RecordBatch{Length: 49, Magic: 2, ProducerID: -1}).AppendTo(nil)
	kit.Eventually(s.t, kit.ClusterTimeout, topic+" refuses writes: "+why.Error(), func() bool {
		topics, err := s.admin().ListTopics(s.t.Context(), topic)
		if err != nil || topics[topic].Err != nil {
			return false
		}
		req := kmsg.NewPtrProduceRequest()
		req.Acks, req.TimeoutMillis = -1, 1000
		req.Topics = []kmsg.ProduceRequestTopic{{
			Topic:      topic,
			TopicID:    topics[topic].ID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: empty}},
		}}
		resp, err := req.RequestWith(s.t.Context(), client.Broker(int(topics[topic].Partitions[0].Leader)))
		if err != nil {
			return false
		}
		p := resp.Topics[0].Partitions[0]
		return p.ErrorCode == kerr.KafkaStorageError.Code && p.ErrorMessage != nil &&
			strings.Contains(*p.ErrorMessage, why.Error())
	})
}

// awaitCheck waits until `cluster status --check` fails with a text, or passes if that is "".
func (s *site) awaitCheck(text string) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout, "the check says: "+text, func() bool {
		_, stderr, code := s.try("cluster", "status", "--check")
		return (code == 0) == (text == "") && strings.Contains(stderr, text)
	})
}

// garbleOwner makes the store unusable until repair is called.
func garbleOwner(t *testing.T, dir string) (repair func()) {
	name := filepath.Join(dir, "owner", fmt.Sprintf("%020d", 1))
	owner, err := os.ReadFile(name)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(name, []byte("?"), 0o600))
	return func() { require.NoError(t, os.WriteFile(name, owner, 0o600)) }
}

func TestARestoredClusterDoesNotWriteOverTheStore(t *testing.T) {
	t.Parallel()
	const advice = "strandline tier recover --execute"
	dir, store := folderStore(t)
	s := startSite(t, 3, store)
	s.create("t", 1)
	s.create("idle", 1)
	s.fill("t", 1, 2, "early")
	s.flush("t")
	s.KillAll()
	saved := t.TempDir()
	for i, node := range s.Nodes {
		require.NoError(t, os.CopyFS(filepath.Join(saved, fmt.Sprint(i)), os.DirFS(node.Dir)))
	}

	// An ordinary restart needs no store.
	repair := garbleOwner(t, dir)
	s.Start()
	s.fill("t", 1, 4, "late")
	repair()
	s.flush("t")
	for _, node := range s.Nodes {
		kit.Eventually(t, kit.ClusterTimeout, "the broker has a new claim", func() bool {
			claims, _ := os.ReadDir(filepath.Join(dir, "owner", fmt.Sprint("broker-", slices.Index(s.Nodes, node)+1)))
			return len(claims) > 1
		})
		require.NotContains(t, node.Log(), "may be older")
	}
	want := s.records("t")
	s.KillAll()
	objects := func() []string { return slices.Concat(filesIn(t, dir, ".seg"), filesIn(t, dir, "manifest-")) }
	before := objects()

	// The cause is a foreign claim.
	for i, node := range s.Nodes {
		s.Wipe(int32(i + 1))
		require.NoError(t, os.CopyFS(node.Dir, os.DirFS(filepath.Join(saved, fmt.Sprint(i)))))
	}
	s.Start()
	s.awaitRefusal("t", restoreddisks.ErrStoreAhead)
	require.Contains(t, s.Node(1).Log(), advice)
	s.KillAll()

	// The cause is a missing claim record, and the store cannot be read at first.
	for _, node := range s.Nodes {
		require.NoError(t, os.Remove(filepath.Join(node.Dir, "metadata", "remote-claim.json")))
		require.NoError(t, os.Remove(filepath.Join(node.Dir, "metadata", "comparison-pending")))
	}
	repair = garbleOwner(t, dir)
	s.Start()
	s.awaitRefusal("idle", restoreddisks.ErrNotComparedWithStore)
	repair()
	s.awaitRefusal("t", restoreddisks.ErrStoreAhead)
	s.fill("idle", 1, 1, "free")
	s.awaitCheck(advice)
	require.Contains(t, s.tier("t").Partitions[0].LastError, advice)

	// The cause outlasts the new claims, and reaches a broker that has none of its own.
	for _, node := range s.Nodes {
		kit.Eventually(t, kit.ClusterTimeout, "the claim is recorded", func() bool {
			_, err := os.Stat(filepath.Join(node.Dir, "metadata", "remote-claim.json"))
			return err == nil
		})
	}
	leader := s.Leader("t", 0)
	s.KillAll()
	require.NoError(t, os.Remove(filepath.Join(s.Node(leader).Dir, "metadata", "comparison-pending")))
	s.Start()
	s.awaitRefusal("t", restoreddisks.ErrStoreAhead)
	folder := filepath.Dir(before[0])
	require.Equal(t, before, slices.DeleteFunc(objects(), func(name string) bool { return filepath.Dir(name) != folder }))

	s.recover("--execute")
	require.Equal(t, want, s.records("t"))
	s.fill("t", 1, 1, "new")
	require.Len(t, s.records("t")["t-0"], len(want["t-0"])+1)
	s.run("tier", "resume")
	s.awaitCheck("")
	for _, node := range s.Nodes {
		kit.Eventually(t, kit.ClusterTimeout, "the cause ends", func() bool {
			return len(filesIn(t, node.Dir, "comparison-pending")) == 0
		})
	}
}

func TestAnEmptyClusterOnAUsedStoreNamesTheRecovery(t *testing.T) {
	t.Parallel()
	const advice = "`strandline tier recover`"
	_, store := folderStore(t)
	old := startSite(t, 1, store)
	old.create("t", 1)
	old.fill("t", 1, 2, "old")
	old.flush("t")
	old.KillAll()

	s := startSite(t, 1, store)
	s.awaitCheck(advice)
	kit.Eventually(t, kit.ClusterTimeout, "the log has the advice", func() bool {
		return strings.Contains(s.Node(1).Log(), advice)
	})
	out, _, _ := s.try("tier", "status")
	require.Contains(t, out, advice)
	s.recover("--execute")
	s.awaitCheck("")
}

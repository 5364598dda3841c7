package recovery

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/tiering/recovery"
)

func TestEveryDiskIsLost(t *testing.T) {
	t.Parallel()
	store := kit.StartMinIO(t, "lost").Properties("tier")
	loseEveryDisk(t, func(brokers int) *site { return startSite(t, brokers, store) }, 2, 2, 4)
}

func TestEveryDiskOfALargeSecuredClusterIsLost(t *testing.T) {
	kit.OnlyLong(t)
	ca := kit.NewCA(t)
	own := ca.Issue("admin", "127.0.0.1")
	set := kit.StartMinIO(t, "lost").Properties("tier")
	maps.Copy(set, ca.Stores(own))
	maps.Copy(set, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:SSL", "ssl.client.auth": "required",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:CN=admin",
	})
	file, text := filepath.Join(t.TempDir(), "client.properties"), "security.protocol=SSL\n"
	for key, value := range ca.Stores(own) {
		text += key + "=" + value + "\n"
	}
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	loseEveryDisk(t, func(brokers int) *site {
		s := startSite(t, brokers, set)
		s.flags, s.login = []string{"--command-config", file}, []kgo.Opt{kgo.DialTLSConfig(ca.Client(own))}
		return s
	}, 18, 4, 28)
}

// loseEveryDisk fills three brokers, recovers them into three, and those into one.
func loseEveryDisk(t *testing.T, start func(brokers int) *site, plain int, partitions int32, objects int) {
	old := start(3)
	topics := []string{"keys", "paid"}
	old.create("keys", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "max.compaction.lag.ms=1000")
	old.fill("keys", 1, 9, "old")
	old.create("paid", 1)
	payer := old.client(kgo.TransactionalID("payer"), kgo.DefaultProduceTopic("paid"))
	kit.Transact(t, payer, kgo.TryAbort, "aborted")
	kit.Transact(t, payer, kgo.TryCommit, "a", "b")
	for i := range plain {
		topics = append(topics, fmt.Sprint("plain", i))
		old.create(topics[2+i], partitions, "retention.ms=86400000")
		old.fill(topics[2+i], partitions, objects, "old")
	}
	kit.Eventually(t, kit.ClusterTimeout, "keys is compacted", func() bool {
		return len(old.records("keys")["keys-0"]) == 3
	})
	old.commit("readers", "plain0", 1, 3)
	offsets := map[string]string{"plain0-1": "3 note"}
	var rights []string
	if old.login != nil {
		rights = old.grant()
	}
	old.flush(topics...)
	want := old.records(topics...)
	require.Len(t, want["paid-0"], 2)

	for _, brokers := range []int{3, 1} {
		old.KillAll()
		s := start(brokers)
		plan := s.recover()
		require.Equal(t, old.Node(1).Ready.ClusterID, plan.TakesOverFrom)
		require.Empty(t, plan.Lost)
		require.NotContains(t, s.run("topic", "list"), "plain0", "a plan changes nothing")
		t.Log(s.run("tier", "recover", "--execute"))
		require.Equal(t, want, s.records(topics...))
		require.Contains(t, s.run("topic", "describe", "plain0"), "86400000")
		require.Equal(t, offsets, s.offsets("readers"))
		if rights != nil {
			require.Equal(t, rights, s.rights())
		}
		require.Empty(t, s.recover().Topics, "nothing is left to do")
		require.Empty(t, s.verified().Bad)
		s.run("tier", "resume")

		s.fill("plain0", partitions, 1, fmt.Sprint("new", brokers))
		kit.Transact(t, s.client(kgo.TransactionalID("payer"), kgo.DefaultProduceTopic("paid")), kgo.TryCommit, "c")
		s.commit("readers", "plain0", 0, int64(brokers))
		offsets["plain0-0"] = fmt.Sprint(brokers, " note")
		s.flush(topics...)
		now := s.records(topics...)
		require.Len(t, now["plain0-0"], len(want["plain0-0"])+1, "a new producer's record is no duplicate")
		require.Len(t, now["paid-0"], len(want["paid-0"])+1)
		old, want = s, now
	}
}

// grant adds two ACLs and a quota, and returns what rights then finds.
func (s *site) grant() (rights []string) {
	s.t.Helper()
	created, err := s.admin().CreateACLs(s.t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts("*").
		Topics("plain").Groups("readers").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead))
	require.NoError(s.t, err)
	for _, c := range created {
		require.NoError(s.t, c.Err)
	}
	altered, err := s.admin().AlterClientQuotas(s.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}})
	require.NoError(s.t, err)
	require.NoError(s.t, altered[0].Err)
	kit.Eventually(s.t, kit.ClusterTimeout, "the rights are listed", func() bool {
		rights = s.rights()
		return len(rights) == 3
	})
	return rights
}

// rights returns all ACLs and quotas, sorted.
func (s *site) rights() (all []string) {
	s.t.Helper()
	admin := s.admin()
	defer admin.Close()
	acls, err := admin.DescribeACLs(s.t.Context(), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Allow().AllowHosts().Deny().DenyHosts().Operations(kadm.OpAny))
	require.NoError(s.t, err)
	for _, found := range acls {
		require.NoError(s.t, found.Err)
		for _, acl := range found.Described {
			all = append(all, fmt.Sprint(acl))
		}
	}
	quotas, err := admin.DescribeClientQuotas(s.t.Context(), false, nil)
	require.NoError(s.t, err)
	for _, quota := range quotas {
		all = append(all, fmt.Sprint(quota.Entity, quota.Values))
	}
	slices.Sort(all)
	return all
}

func TestTakeoverWaitsForTheOldCluster(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	old := startSite(t, 1, map[string]string{"remote.store.url": store["remote.store.url"], renewalKey: slowRenewal})
	old.create("t", 1)
	old.fill("t", 1, 4, "old")
	old.flush("t")
	want := old.records("t")

	s := startSite(t, 1, store)
	s.refused("renews its claim", "tier", "recover", "--execute")
	require.True(t, old.tier("t").Store.OK, "a refusal leaves the old cluster alone")
	old.Node(1).Freeze()
	s.recover("--execute")
	objects := filesIn(t, dir, ".seg")

	old.Node(1).Signal(syscall.SIGCONT)
	old.run("topic", "alter", "t", "--config", "retention.ms=1")
	old.fill("t", 1, 3, "woken")
	kit.Eventually(t, kit.ClusterTimeout, "the old cluster gives up", func() bool {
		status := old.tier("t")
		return !status.Store.OK && status.Partitions[0].LogStartOffset > 0
	})
	require.Equal(t, objects, filesIn(t, dir, ".seg"))

	// The pause outlasts a restart.
	s.run("topic", "alter", "t", "--config", "retention.ms=1")
	s.Node(1).Restart(true)
	require.Contains(t, s.run("tier", "status"), "strandline tier resume")
	s.create("clock", 1, "retention.ms=1")
	s.fill("clock", 1, 2, "tick")
	kit.Eventually(t, kit.ClusterTimeout, "retention runs", func() bool {
		return s.tier("clock").Partitions[0].LogStartOffset == 2
	})
	require.Equal(t, want, s.records("t"))
	s.run("tier", "resume")
	kit.Eventually(t, kit.ClusterTimeout, "retention goes on", func() bool {
		return s.tier("t").Partitions[0].LogStartOffset == 4
	})
}

func TestPlanNamesWhatIsLost(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	old := startSite(t, 1, store)
	for _, topic := range []string{"holed", "blind"} {
		old.create(topic, 1)
		old.fill(topic, 1, 4, "old")
	}
	old.flush("holed", "blind")
	want := old.records("holed", "blind")
	details, err := old.admin().ListTopics(t.Context())
	require.NoError(t, err)
	old.KillAll()
	filesOf := func(topic, text string) []string {
		id := strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(details[topic].ID.String())
		return slices.DeleteFunc(filesIn(t, dir, text), func(path string) bool { return !strings.Contains(path, id) })
	}
	holed := filesOf("holed", ".seg")
	require.NoError(t, os.Remove(holed[1]))
	for _, path := range filesOf("blind", "manifest-") {
		require.NoError(t, os.WriteFile(path, []byte("damaged"), 0o600))
	}

	s := startSite(t, 1, store)
	text := s.run("tier", "recover")
	t.Log(text)
	require.Contains(t, text, filepath.Base(holed[1]))
	require.Contains(t, text, "blind-0 has a damaged object")
	s.refused("--accept-loss", "tier", "recover", "--execute")
	require.Len(t, filesIn(t, filepath.Join(dir, "owner"), "00000000000000000002"), 0, "a refusal takes nothing over")
	plan := s.recover("--execute", "--accept-loss")
	require.Equal(t, &recovery.LostRecords{Topic: "holed", From: 1, To: 2}, plan.Lost[len(plan.Lost)-1].Records)
	want["holed-0"] = slices.Delete(want["holed-0"], 1, 2)
	require.Equal(t, want, s.records("holed", "blind"))
	require.Empty(t, s.recover().Topics)
}

func TestObjectsAfterAGapReturn(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	old := startSite(t, 1, store)
	old.create("t", 1)
	old.fill("t", 1, 2, "early")
	old.flush("t")
	old.KillAll()
	early := map[string][]byte{}
	for _, path := range filesIn(t, dir, "manifest-") {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		early[path] = data
	}
	old.Start()
	// One upload at a time: a gap that only overlapping uploads follow is the log's end, and no loss.
	for range 4 {
		old.fill("t", 1, 1, "late")
		old.flush("t")
	}
	want := slices.Delete(old.records("t")["t-0"], 2, 4)
	old.KillAll()
	// A store looks like this if a deletion passes its uploads, and no manifest follows.
	for _, path := range slices.Concat(filesIn(t, dir, "manifest-"), filesIn(t, dir, ".seg")[2:4]) {
		require.NoError(t, os.Remove(path))
	}
	for path, data := range early {
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}

	s := startSite(t, 1, store)
	s.refused("--accept-loss", "tier", "recover", "--execute")
	plan := s.recover("--execute", "--accept-loss")
	require.Len(t, plan.Lost, 1)
	require.Equal(t, &recovery.LostRecords{Topic: "t", From: 2, To: 4}, plan.Lost[0].Records)
	require.Equal(t, want, s.records("t")["t-0"])
	s.fill("t", 1, 1, "new")
	s.flush("t")
	require.EqualValues(t, 7, s.tier("t").Partitions[0].RemoteEndOffset, "no offset is used again")
	require.Empty(t, s.recover().Topics)
}

func TestDeletedTopicReturnsWithinTheWindow(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["remote.recovery.window.ms"], store["default.replication.factor"] = "3600000", "1"
	s := startSite(t, 3, store)
	s.create("t", 2, "retention.ms=86400000")
	s.fill("t", 2, 3, "old")
	s.flush("t")
	want := s.records("t")
	_, err := s.admin().DeleteTopic(t.Context(), "t")
	require.NoError(t, err)
	kit.Eventually(t, kit.ClusterTimeout, "the final manifests exist", func() bool {
		return len(filesIn(t, dir, "manifest-2147483647")) == 2
	})
	require.Empty(t, s.recover().Topics, "a deleted topic returns only by name")
	s.refused("no topic other", "tier", "recover", "--topic", "other")
	s.create("t", 1)
	s.refused("in use", "tier", "recover", "--topic", "t", "--execute")
	_, err = s.admin().DeleteTopic(t.Context(), "t")
	require.NoError(t, err)

	back := s.recover("--topic", "t", "--execute").Topics[0]
	require.Equal(t, recovery.Undelete, back.Action)
	require.EqualValues(t, 3, back.Partitions[0].Objects)
	details, err := s.admin().ListTopics(t.Context(), "t")
	require.NoError(t, err)
	require.Len(t, details["t"].Partitions[0].Replicas, 3)
	require.Equal(t, want, s.records("t"))
	require.Empty(t, s.tier("t").Deleting)
	s.fill("t", 2, 1, "new")
	s.flush("t")
	want = s.records("t")
	s.KillAll()
	s = startSite(t, 1, store)
	s.recover("--execute")
	require.Equal(t, want, s.records("t"), "the store no longer says that the topic is deleted")
	require.Contains(t, s.run("topic", "describe", "t"), "86400000")
}

func TestRecoverRepairsAClusterThatWasRestored(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	s := startSite(t, 3, store)
	s.create("t", 2)
	s.create("idle", 1)
	s.fill("t", 2, 2, "early")
	s.KillAll()
	saved := t.TempDir()
	for i, node := range s.Nodes {
		require.NoError(t, os.CopyFS(filepath.Join(saved, fmt.Sprint(i)), os.DirFS(node.Dir)))
	}
	s.Start()
	s.fill("t", 2, 4, "late")
	_, err := s.admin().UpdatePartitions(t.Context(), 3, "t")
	require.NoError(t, err)
	s.fill("t", 3, 1, "wide")
	s.flush("t")
	want := s.records("t")
	s.KillAll()
	for i, node := range s.Nodes {
		s.Wipe(int32(i + 1))
		require.NoError(t, os.CopyFS(node.Dir, os.DirFS(filepath.Join(saved, fmt.Sprint(i)))))
		require.NoError(t, os.RemoveAll(filepath.Join(node.Dir, "metadata", "remote-claim.json")))
	}
	s.Start()

	plan := s.recover("--execute")
	require.Len(t, plan.Topics, 1)
	require.Equal(t, recovery.Repair, plan.Topics[0].Action)
	require.Equal(t, want, s.records("t"))
	s.fill("t", 3, 1, "new")
	s.flush("t")
	ends, err := s.admin().ListEndOffsets(t.Context(), "t")
	require.NoError(t, err)
	ends.Each(func(o kadm.ListedOffset) {
		require.EqualValues(t, len(want[fmt.Sprint("t-", o.Partition)])+1, o.Offset)
	})
}

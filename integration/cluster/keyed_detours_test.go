package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// The tests in this file combine compaction and the tier without one request that names both.

func (c *keyedCluster) setDefaultPolicy(policy string) error {
	changed, err := kadm.NewClient(c.Client()).AlterBrokerConfigs(c.t.Context(),
		[]kadm.AlterConfig{{Name: "log.cleanup.policy", Value: &policy}})
	require.NoError(c.t, err)
	if changed[0].Err != nil {
		return fmt.Errorf("%w: %s", changed[0].Err, changed[0].ErrMessage)
	}
	return nil
}

func TestDefaultPolicyStartsNoCompactionInTheTier(t *testing.T) {
	t.Parallel()
	c := newKeyedCluster(t, 1)
	c.Start()
	k := c.topic("t", "local.retention.bytes=1")
	require.ErrorContains(t, c.setDefaultPolicy("compact"), "Set cleanup.policy on every tiered topic first")

	c.Node(1).Set("log.cleanup.policy", "compact")
	c.Node(1).Restart(false)
	k.overwrite(5)
	require.Equal(t, map[string]bool{"object 1": true, "manifest 1": true}, k.formats())
	require.Equal(t, 5, k.records()["key-0"])
	out, stderr, _ := c.Node(1).CLI("", "topic", "describe", "t")
	require.Contains(t, out, "cleanup.policy on the topic", stderr)

	require.Empty(t, k.alter("cleanup.policy=compact"))
	k.awaitCompacted()
}

// purge deletes a key, and waits until local compaction has removed its tombstone too.
func (k *keyedTopic) purge(key string) {
	k.put(key, "")
	kit.Eventually(k.t, kit.ClusterTimeout, "the tombstone is gone", func() bool {
		k.overwrite(1)
		return k.records()[key] == 0
	})
}

func TestFormerlyCompactedTopicIsImported(t *testing.T) {
	t.Parallel()
	c := newKeyedCluster(t, 1)
	c.Start()
	k := c.topic("t", "cleanup.policy=compact", "remote.storage.enable=false")
	k.put("kept", "value")
	k.put("deleted", "value")
	k.overwrite(3)
	k.purge("deleted")
	require.Empty(t, k.alter("cleanup.policy=delete"))

	require.Empty(t, k.alter("remote.storage.enable=true", "local.retention.bytes=1"))
	k.overwrite(3)
	require.True(t, k.formats()["object 2"])
	c.Node(1).Restart(true)
	require.Zero(t, k.records()["deleted"])
}

// The earlier tier has a value whose tombstone local compaction removes meanwhile.
func TestTieringAgainRevivesNoKey(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"compact", "delete"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			c := newKeyedCluster(t, 1)
			c.Start()
			k := c.topic("t")
			k.put("kept", "value")
			k.put("deleted", "value")
			k.overwrite(3)
			earlier := k.awaitUploaded()
			require.Empty(t,
				k.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true", "cleanup.policy=compact"))
			k.purge("deleted")
			require.Empty(t, k.alter("cleanup.policy="+policy))

			require.Empty(t, k.alter("remote.storage.enable=true", "local.retention.bytes=1"))
			k.overwrite(3)
			require.False(t, slices.Contains(k.awaitUploaded(), earlier[0]))
			kit.Eventually(t, kit.ClusterTimeout, "the earlier objects have left the store", func() bool {
				require.Zero(t, k.records()["deleted"])
				return !slices.ContainsFunc(earlier, fileExists)
			})
			c.Node(1).Restart(true)
			require.Zero(t, k.records()["deleted"])
		})
	}
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// The followers remove a tombstone that the leader keeps, and a restart makes the leader
// forget the policy. It then uploads the value without an import, and not the tombstone.
func TestCompactingAgainInTheTierRevivesNoKey(t *testing.T) {
	t.Parallel()
	c := newKeyedCluster(t, 3)
	c.Start()
	k := c.topic("t", "cleanup.policy=compact", "remote.storage.enable=false")
	c.AwaitInSync("t")
	first, admin := c.Leader("t", 0), kadm.NewClient(c.Client())
	cleaners := func(threads string) {
		changed, err := admin.AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "log.cleaner.threads", Value: &threads}}, first)
		require.NoError(t, err)
		require.NoError(t, changed[0].Err)
	}
	cleaners("0")
	k.put("doomed", "value")
	k.overwrite(5)
	tombstone := k.end
	k.put("doomed", "")
	kit.Eventually(t, kit.ClusterTimeout, "the followers have removed the tombstone", func() bool {
		k.overwrite(1)
		return !slices.ContainsFunc(c.Nodes, func(n *kit.Server) bool {
			return n != c.Node(first) && logsHold(t, n, "doomed")
		})
	})

	require.Empty(t, k.alter("cleanup.policy=delete"))
	c.Node(first).Restart(false)
	kit.Eventually(t, kit.ClusterTimeout, "the first leader is back", func() bool {
		_, err := admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
		return err == nil && c.Leader("t", 0) == first
	})
	cleaners("1")
	const recordBytes = 420
	require.Empty(t, k.alter("remote.storage.enable=true", "remote.copy.lag.ms=-1",
		fmt.Sprint("remote.copy.lag.bytes=", (k.end-tombstone+keyedKeys)*recordBytes)))
	kit.Eventually(t, kit.ClusterTimeout, "the tier has records that supersede others", func() bool {
		_, end := k.objects()
		require.LessOrEqual(t, end, tombstone)
		return end > 2*keyedKeys
	})
	uploaded, _ := k.objects()
	require.Empty(t, k.alter("cleanup.policy=compact"))
	kit.Eventually(t, kit.ClusterTimeout, "the first object is rewritten", func() bool {
		return !fileExists(uploaded[0])
	})

	c.Node(first).Restart(false)
	require.NotEqual(t, first, c.Leader("t", 0))
	require.Empty(t, k.alter("remote.copy.lag.bytes=0"))
	k.overwrite(2)
	k.awaitUploaded()
	k.awaitCompacted() // and the topic has exactly the latest values
}

// logsHold reports whether a segment on a node's disk has a text.
func logsHold(t *testing.T, n *kit.Server, text string) bool {
	for name := range kit.Files(t, filepath.Join(n.Dir, "logs"), ".log") {
		if data, _ := os.ReadFile(filepath.Join(n.Dir, "logs", name)); bytes.Contains(data, []byte(text)) {
			return true
		}
	}
	return false
}

package cluster

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// The tests in this file combine compaction and the tier without one request that names both.

func (c *keyedCluster) setDefaultPolicy(policy string) error {
	changed, err := kadm.NewClient(c.Client()).AlterBrokerConfigs(c.t.Context(), []kadm.AlterConfig{{Name: "log.cleanup.policy", Value: &policy}})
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
	kit.Eventually(k.t, kit.ClusterPatience, "the tombstone is gone", func() bool {
		k.overwrite(1)
		return k.records()[key] == 0
	})
}

func TestFormerlyCompactedTopicIsImported(t *testing.T) {
	t.Parallel()
	c := newKeyedCluster(t, 1)
	c.Start()
	k := c.topic("t", "cleanup.policy=compact")
	k.put("kept", "value")
	k.put("deleted", "value")
	k.overwrite(3)
	k.purge("deleted")
	require.Empty(t, k.alter("cleanup.policy=delete"))
	require.Equal(t, 1, c.Node(1).Feature(levelFeature))

	require.Empty(t, k.alter("remote.storage.enable=true", "local.retention.bytes=1"))
	k.overwrite(3)
	require.True(t, k.formats()["object 2"])
	require.Equal(t, 4, c.Node(1).Feature(levelFeature))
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
			require.Empty(t, k.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true", "cleanup.policy=compact"))
			k.purge("deleted")
			require.Empty(t, k.alter("cleanup.policy="+policy))

			require.Empty(t, k.alter("remote.storage.enable=true", "local.retention.bytes=1"))
			k.overwrite(3)
			require.False(t, slices.Contains(k.awaitUploaded(), earlier[0]))
			kit.Eventually(t, kit.ClusterPatience, "the earlier objects have left the store", func() bool {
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

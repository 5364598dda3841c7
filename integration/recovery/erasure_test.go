package recovery

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// holding returns the segment objects that contain a text.
func holding(t *testing.T, dir, text string) []string {
	return slices.DeleteFunc(filesIn(t, dir, ".seg"), func(path string) bool {
		data, _ := os.ReadFile(path) // a running broker may delete it
		return !bytes.Contains(data, []byte(text))
	})
}

func TestErasedValuesLeaveTheStoreAfterARecovery(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	slow := map[string]string{"remote.object.delete.delay.ms": "3600000", "remote.manifest.interval.ms": "60000"}
	maps.Copy(slow, store)
	old, topics := startSite(t, 1, slow), []string{"damaged", "intact", "lost"}
	client := old.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, name := range topics {
		old.create(name, 1, "cleanup.policy=compact", "max.compaction.lag.ms=2000", "segment.ms=60000")
		require.NoError(t, client.ProduceSync(t.Context(),
			&kgo.Record{Topic: name, Key: []byte("k"), Value: []byte("secret-" + name)},
			&kgo.Record{Topic: name, Key: []byte("k"), Value: []byte("public-" + name)}).FirstErr())
	}
	for _, name := range topics {
		kit.Eventually(t, kit.ClusterTimeout, "the value is erased", func() bool {
			return len(old.records(name)[name+"-0"]) == 1
		})
	}
	old.fill("lost", 1, 1, "tail")
	old.flush(topics...)
	old.KillAll()
	require.NoError(t, os.Remove(holding(t, dir, "tail-0")[0]))
	for _, path := range holding(t, dir, "public-damaged") {
		if !slices.Contains(holding(t, dir, "secret-damaged"), path) {
			rewriteFile(t, path, func(data []byte) []byte {
				return bytes.Replace(data, []byte("public"), []byte("garble"), 1)
			})
		}
	}

	s := startSite(t, 1, store)
	for _, topic := range s.recover("--execute", "--accept-loss").Topics {
		require.Equal(t, topic.Name != "intact", topic.Partitions[0].ErasedMayRemain, topic.Name)
	}
	require.NotEmpty(t, holding(t, dir, "secret-intact"), "nothing is deleted before tier resume")
	require.Regexp(t, `intact +0 +0 +1 +\d+ +replaced`, s.run("tier", "ls", "intact"))
	s.run("tier", "resume")
	kit.Eventually(t, kit.ClusterTimeout, "the replaced object is deleted", func() bool {
		return len(holding(t, dir, "secret-intact")) == 0
	})
	require.Len(t, s.records("intact")["intact-0"], 1)
	require.NotEmpty(t, holding(t, dir, "secret-damaged"))
	require.NotEmpty(t, holding(t, dir, "secret-lost"))
}

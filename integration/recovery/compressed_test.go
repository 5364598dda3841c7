package recovery

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

const zstdOn, zstdOff = "remote.compression.type=zstd", "remote.compression.type=none"

// compressedFiles returns the segment objects that are smaller than one record of site.fill.
func compressedFiles(t *testing.T, dir string) (files []string) {
	for _, name := range filesIn(t, dir, ".seg") {
		if info, err := os.Stat(name); err == nil && info.Size() < 1200 {
			files = append(files, name)
		}
	}
	return files
}

// mixedSite has the topic "t", with three plain objects and then three compressed ones. Its key is off again.
func mixedSite(t *testing.T, store map[string]string) *site {
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 3, "plain")
	s.flush("t")
	s.run("topic", "alter", "t", "--config", zstdOn)
	s.fill("t", 1, 3, strings.Repeat("compressed", 60)) // the saving must exceed the indexes and footers
	s.flush("t")
	s.run("topic", "alter", "t", "--config", zstdOff)
	s.flush("t")
	return s
}

func TestEveryToolReadsCompressedObjects(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := mixedSite(t, store)
	records, files := s.records("t"), compressedFiles(t, dir)
	require.Len(t, files, 3)
	require.Contains(t, s.run("tier", "status"), " uncompressed)")
	require.Equal(t, kit.FileBytes(t, dir, ".seg"), s.tier("t").Partitions[0].RemoteBytes)
	require.Empty(t, s.verified().Bad)
	require.NotEmpty(t, runWithoutBroker(t, "segment", "dump", files[0]))
	s.run("topic", "restore", "t", "--as-of", now(t), "--to", "copy", "--execute")
	require.Equal(t, records["t-0"], s.records("copy")["copy-0"])

	view := startSite(t, 1, attachedTo(store))
	view.attach("--topic", "t", "--execute")
	require.Equal(t, records, view.records("t"))

	s.flush("t")
	require.Zero(t, s.Node(1).Stop())
	_, moved := folderStore(t)
	runWithoutBroker(t, append([]string{"tier", "move", moved["remote.store.url"]}, settingFlags("--set", store)...)...)
	recovered := startSite(t, 1, moved)
	recovered.recover("--execute")
	require.Equal(t, records, recovered.records("t"))
}

func TestRepairRetentionAndCompactionOfCompressedObjects(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["log.remote.compression.type"] = "zstd"
	store["console.enable"] = "true"
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 8, "same")
	s.flush("t")
	_, page := s.Node(1).Get("/console/tier")
	require.Contains(t, page, "KiB uncompressed")

	stored := s.tier("t").Partitions[0].RemoteBytes
	rewriteFile(t, compressedFiles(t, dir)[0], func(data []byte) []byte {
		data[20] ^= 1
		return data
	})
	kit.Eventually(t, kit.ClusterTimeout, "the object is repaired", func() bool {
		_, _, code := s.try("tier", "verify", "t")
		return code == 0
	})
	require.InDelta(t, stored, s.tier("t").Partitions[0].RemoteBytes, 500, "the repair is compressed too")

	s.create("plain", 1, zstdOff)
	s.fill("plain", 1, 8, "same")
	s.flush("plain")
	for _, topic := range []string{"t", "plain"} {
		s.run("topic", "alter", topic, "--config", "retention.bytes=4500")
		s.awaitRange(topic, 0, 4, 8)
	}

	s.create("table", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
	s.fill("table", 1, 9, "same")
	s.flush("table")
	kit.Eventually(t, kit.ClusterTimeout, "one record of each key is left", func() bool {
		return len(s.records("table")["table-0"]) == 3
	})
	require.Empty(t, s.verified().Bad)
}

package erasure

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/metadata/request"
)

func TestWhichTopicsRefuse(t *testing.T) {
	nodes := func(versions ...string) (all []request.Node) {
		for _, v := range versions {
			all = append(all, request.Node{Version: v})
		}
		return all
	}
	for _, c := range []struct {
		facts   topicFacts
		changes bool
		want    string
	}{
		{topicFacts{tiered: true}, true, ""},
		{topicFacts{}, false, "not tiered"},
		{topicFacts{tiered: true, compacted: true}, false, "tombstone"},
		{topicFacts{tiered: true, attached: true}, false, "attached"},
		{topicFacts{tiered: true, held: true}, false, "tier resume"},
		{topicFacts{tiered: true, protected: true}, true, "deletion.protection"},
		{topicFacts{tiered: true, protected: true}, false, ""},
		{topicFacts{tiered: true, nodes: nodes("0.18.0", "v0.17.1")}, false, "upgrade every node to 0.18"},
		{topicFacts{tiered: true, nodes: nodes("0.18.0-dev+1", "1.0.0", "custom")}, true, ""},
	} {
		got := c.facts.obstacleTo(c.changes)
		require.Contains(t, got, c.want)
		require.Equal(t, c.want == "", got == "", got)
	}
}

func TestWhichFoldersBelongToATopic(t *testing.T) {
	long := strings.Repeat("x", 249)
	suffixed := func(topic, suffix string) string {
		return logdir.SuffixedFolderName(logdir.Key{Topic: topic, Partition: 3}, suffix)
	}
	for _, c := range []struct {
		folder, topic string
		want          bool
	}{
		{"a.b-3", "a.b", true},
		{"a-1-3", "a", false},
		{"a-3", "ab", false},
		{"meta.properties", "meta", false},
		{suffixed("a.b", logdir.DeleteSuffix), "a.b", true},
		{suffixed("a", logdir.FutureSuffix), "ab", false},
		{suffixed(long, logdir.StraySuffix), long, true},
	} {
		partition, ours := partitionOfFolder(c.folder, c.topic)
		require.Equal(t, c.want, ours, c.folder)
		require.True(t, !ours || partition == 3)
	}
}

func TestWhichFilesHoldOldRecords(t *testing.T) {
	const old, later = "00000000000000000009", "00000000000000000010"
	for _, c := range []struct {
		folder, file string
		want         fileKind
	}{
		{"t-0", old + ".log", liveSegment},
		{"t-0", later + ".log", harmless},
		{"t-0", old + ".index", harmless},
		{"t-0", "notes.log", harmless},
		{"t-0", old + ".log.deleted", awaitsDeletion},
		{"t-0", old + ".log.bad", setAside},
		{"t-0", old + ".log.bad.2", setAside},
		{"t-0.1-future", old + ".log", liveSegment},
		{"t-0.1-delete", old + ".log.bad", awaitsDeletion},
		{"t-0.1-stray", old + ".log.deleted", setAside},
	} {
		got, _ := judgeFile(c.folder, c.file, 10)
		require.Equal(t, c.want, got, "%s/%s", c.folder, c.file)
	}
}

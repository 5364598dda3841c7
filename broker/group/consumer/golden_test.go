package consumer

import (
	"encoding/hex"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/group/roster"
	"strandline/internal/cluster"
)

// goldenLines are the lines of what Apache Kafka's own classes say (see
// integration/groupformat) that begin with a word.
func goldenLines(t testing.TB, word string) []string {
	b, err := os.ReadFile("testdata/kafka.golden")
	require.NoError(t, err)
	var lines []string
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), word+" "); ok {
			lines = append(lines, rest)
		}
	}
	require.NotEmpty(t, lines)
	return lines
}

// samples are the records of the golden file.
func samples() map[string]struct {
	kind recordType
	name string
	v    recordValue
} {
	type sample = struct {
		kind recordType
		name string
		v    recordValue
	}
	at := time.UnixMilli(1_700_000_000_123)
	a, b := idOf("a", 0), idOf("b", 0)
	return map[string]sample{
		"group":           {recordGroupMetadata, "", groupValue{Epoch: 7, Hash: 1<<64 - 2}},
		"group-no-hash":   {recordGroupMetadata, "", groupValue{Epoch: 1}},
		"group-gone":      {recordGroupMetadata, "", nil},
		"partitions-gone": {recordPartitionMetadata, "", nil},
		"member": {recordMemberMetadata, "m", memberValue{
			clientID:         "c",
			clientHost:       "/10.0.0.1",
			topics:           []string{"a", "b"},
			regex:            new(""),
			rebalanceTimeout: 1234 * time.Millisecond,
		}},
		"member-all": {recordMemberMetadata, "m2", memberValue{
			instance:         new("i"),
			rack:             new("r"),
			clientID:         "c",
			clientHost:       "h",
			regex:            new("a.*"),
			rebalanceTimeout: roster.NoTimeout,
			assignor:         new("range"),
			classic: &classicMember{sessionTimeout: 45 * time.Second, protocols: []group.Protocol{
				{Name: "range", Metadata: []byte{0, 1, 2}}, {Name: "sticky", Metadata: []byte{}},
			}},
		}},
		"member-gone":    {recordMemberMetadata, "m", nil},
		"target":         {recordTargetAssignmentMetadata, "", targetAssignmentMetadataValue{Epoch: 9, At: at}},
		"target-no-time": {recordTargetAssignmentMetadata, "", targetAssignmentMetadataValue{Epoch: 9}},
		"target-gone":    {recordTargetAssignmentMetadata, "", nil},
		"target-of": {
			recordMemberTargetAssignment, "m", targetMemberValue{Partitions: assignment{a: {0, 1, 200}, b: {3}}},
		},
		"target-of-nothing": {recordMemberTargetAssignment, "m", targetMemberValue{Partitions: assignment{}}},
		"target-of-gone":    {recordMemberTargetAssignment, "m", nil},
		"current": {recordCurrentAssignment, "m", currentAssignmentValue{
			Epoch:    9,
			Previous: 8,
			State:    roster.UnrevokedPartitions,
			Assigned: partitionEpochs{a: {0: 5, 1: 6}},
			Revoking: partitionEpochs{a: {4: 7}, b: {0: 3}},
		}},
		"current-gone": {recordCurrentAssignment, "m", nil},
		"current-old": {
			recordCurrentAssignment, "m", currentAssignmentValue{
				Epoch:    4,
				Previous: 3,
				Assigned: partitionEpochs{a: {1: 4, 2: 4}},
				Revoking: partitionEpochs{},
			},
		},
		"regex":      {recordResolvedRegex, "a.*", resolvedRegexValue{topics: []string{"aa", "ab"}, version: 77, at: at}},
		"regex-gone": {recordResolvedRegex, "a.*", nil},
	}
}

func TestRecordsAreApacheKafkas(t *testing.T) {
	all := samples()
	lines := goldenLines(t, "record")
	require.Len(t, lines, len(all))
	for _, line := range lines {
		words := strings.Fields(line)
		s, ok := all[words[0]]
		require.True(t, ok, line)
		t.Run(words[0], func(t *testing.T) {
			key, err := hex.DecodeString(words[1])
			require.NoError(t, err)
			require.Equal(t, key, group.RecordKey{Type: s.kind, Group: "gruppe-ä", Member: s.name}.Append(nil))
			if s.v == nil {
				require.Equal(t, "-", words[2])
				return
			}
			v, err := decodeValue(s.kind, unhex(t, words[2]))
			require.NoError(t, err)
			require.Equal(t, s.v, v)
			if words[0] != "current-old" {
				require.Equal(t, words[2], hex.EncodeToString(s.v.Encode()))
			}
		})
	}
}

func unhex(t testing.TB, s string) []byte {
	b, err := hex.DecodeString(s)
	require.NoError(t, err)
	return b
}

func TestHashesAreApacheKafkas(t *testing.T) {
	w := newWorld()
	for _, topic := range []Topic{
		{Name: "a", ID: idOf("a", 0), Partitions: 1},
		{Name: "thema-ä-😀", ID: idOf("ids", 0), Partitions: 3},
		{Name: "racks", ID: idOf("racks", 0), Partitions: 2, Racks: [][]string{{"z", "a"}, {"räck"}}},
		{Name: strings.Repeat("x", 200), ID: idOf("long", 0), Partitions: 50},
	} {
		w.byName[topic.Name] = topic
	}
	for _, line := range goldenLines(t, "hash") {
		words := strings.Fields(line)
		want, err := strconv.ParseUint(words[1], 16, 64)
		require.NoError(t, err)
		if words[0] == "*" {
			require.Equal(t, want, roster.HashTopics(w, slices.Values(append(slices.Sorted(maps.Keys(w.byName)), "unknown"))))
		} else {
			require.Equal(t, want, roster.HashTopic(w.byName[words[0]]), words[0])
		}
	}
	require.Zero(t, roster.HashTopics(w, slices.Values([]string{"unknown"})))
}

// goldenParty reads a line of an assignor: topics, members, and the answer.
func goldenParty(t testing.TB, line string) (party, []assignment) {
	parts := strings.Split(line, "|")
	require.Len(t, parts, 3)
	p := party{partitions: map[cluster.TopicID]int32{}}
	for word := range strings.FieldsSeq(parts[0]) {
		name, count, _ := strings.Cut(word, "=")
		n, err := strconv.Atoi(count)
		require.NoError(t, err)
		p.partitions[idOf(name, 0)] = int32(n)
	}
	for word := range strings.FieldsSeq(parts[1]) {
		f := strings.Split(word, "/")
		require.Len(t, f, 4)
		s := subscriber{id: f[0], instance: f[1], current: goldenAssignment(t, f[3])}
		for name := range strings.SplitSeq(f[2], "+") {
			if name != "" {
				s.topics = append(s.topics, idOf(name, 0))
			}
		}
		p.subscribers = append(p.subscribers, s)
	}
	var answer []assignment
	for i, word := range strings.Fields(parts[2]) {
		id, target, _ := strings.Cut(word, "/")
		require.Equal(t, p.subscribers[i].id, id)
		answer = append(answer, goldenAssignment(t, target))
	}
	return p, answer
}

func goldenAssignment(t testing.TB, text string) assignment {
	a := assignment{}
	for word := range strings.SplitSeq(text, "+") {
		name, numbers, ok := strings.Cut(word, ":")
		if !ok {
			continue
		}
		for number := range strings.SplitSeq(numbers, ".") {
			n, err := strconv.Atoi(number)
			require.NoError(t, err)
			a[idOf(name, 0)] = append(a[idOf(name, 0)], int32(n))
		}
	}
	return a
}

func TestRangeIsApacheKafkas(t *testing.T) {
	for _, line := range goldenLines(t, "range") {
		p, want := goldenParty(t, line)
		require.Equal(t, want, assign(Range, p.subscribers, p.partitions), line)
	}
}

// The uniform assignor may decide otherwise than Apache Kafka's, which goes by
// the order of a hash table, but loads are spread at least as evenly each time,
// and over all no more partitions move.
func TestUniformIsNoWorseThanApacheKafkas(t *testing.T) {
	spread := func(targets []assignment) int {
		squares := 0
		for _, target := range targets {
			squares += countOf(target) * countOf(target)
		}
		return squares
	}
	kept, theirKept := 0, 0
	for _, line := range goldenLines(t, "uniform") {
		p, theirs := goldenParty(t, line)
		p.check(t, theirs)
		ours := p.uniformly()
		p.check(t, ours)
		require.LessOrEqual(t, spread(ours), spread(theirs), line)
		kept += p.kept(ours)
		theirKept += p.kept(theirs)
	}
	t.Logf("%d partitions stay, with Apache Kafka %d", kept, theirKept)
	require.GreaterOrEqual(t, kept, theirKept)
}

package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/finding"
)

var orders0 = Partition{"orders", 0}

// exactCopy returns an observation without obstacles.
func exactCopy() Observation {
	return Observation{
		Topics: []Topic{{Name: "orders", SourceID: cluster.TopicID{1}, Leaders: []cluster.BrokerID{1}}},
		States: States{orders0: {HighWatermark: 9, LogEnd: 9, Compared: true, LogStartConfirmed: true}},
		Source: map[string]SourceTopic{
			"orders": {
				ID:         cluster.TopicID{1},
				Partitions: []SourcePartition{{3, 2}},
				Configs:    map[string]string{"min.insync.replicas": "2"},
			},
		},
		Ends: map[Partition]cluster.Offset{orders0: 9},
		Groups: []GroupCopy{{
			SourceGroup: SourceGroup{
				Name:    "shop",
				Offsets: map[Partition]GroupOffset{orders0: {Offset: 5}, {"not-chosen", 0}: {Offset: 1}},
			},
			Stored: map[Partition]GroupOffset{orders0: {Offset: 5}}, Moved: map[Partition]bool{},
		}},
	}
}

func codesOf(findings []finding.Finding) (codes string) {
	for _, f := range findings {
		codes += string(f.Code)
	}
	return codes
}

func TestEachDifferenceIsAnObstacle(t *testing.T) {
	state := func(change func(*PartitionState)) func(Observation) {
		return func(o Observation) {
			s := o.States[orders0]
			change(&s)
			o.States[orders0] = s
		}
	}
	for i, c := range []struct {
		want   string
		change func(Observation)
	}{
		{"", func(Observation) {}},
		{"", func(o Observation) { o.Source["orders"].Partitions[0] = SourcePartition{1, 1} }},
		{"", func(o Observation) { o.Groups[0].Stored, o.Groups[0].Moved[orders0] = nil, true }},
		{"topic-has-stopped", func(o Observation) { o.Topics[0].Stopped = "a record differs" }},
		{"source-lacks-topic", func(o Observation) { clear(o.Source) }},
		{"partition-counts-differ", func(o Observation) { o.Topics[0].Leaders = nil }},
		{"topic-ids-differ", func(o Observation) { o.Topics[0].SourceID[0]++ }},
		{"partition-waits", func(o Observation) { clear(o.States) }},
		{"source-end-is-unknown", func(o Observation) { clear(o.Ends) }},
		{"source-is-below-min-isr", func(o Observation) { o.Source["orders"].Partitions[0].InSync = 1 }},
		{"partition-is-behind", state(func(s *PartitionState) { s.HighWatermark-- })},
		{"partition-is-ahead", state(func(s *PartitionState) { s.LogEnd++ })},
		{"partition-is-not-compared", state(func(s *PartitionState) { s.Compared = false })},
		{"log-start-is-behind", state(func(s *PartitionState) { s.LogStartConfirmed = false })},
		{"transaction-is-open", state(func(s *PartitionState) { s.OpenTxns = []OpenTxn{{}} })},
		{"group-is-behind", func(o Observation) { o.Groups[0].Stored = nil }},
		{"group-is-behind", func(o Observation) { o.Groups[0].Offsets[orders0] = GroupOffset{Offset: 6} }},
		{"group-is-behind", func(o Observation) { o.Groups[0].Offsets[orders0] = GroupOffset{Unstable: true} }},
	} {
		o := exactCopy()
		c.change(o)
		require.Equal(t, c.want, codesOf(o.Obstacles()), "case %d", i)
	}
}

func TestTheSourceMustStandStill(t *testing.T) {
	before, o := exactCopy(), exactCopy()
	require.Empty(t, o.ChangesSince(before))
	require.Empty(t, before.LateRecords(o.Ends))
	o.Groups[0].Offsets[orders0] = GroupOffset{Offset: 6}
	require.Equal(t, "group-still-commits", codesOf(o.ChangesSince(before)))
	o.Groups[0].Moved[orders0], o.Ends[orders0] = true, 12
	require.Equal(t, "source-is-still-writtengroup-still-commits", codesOf(o.ChangesSince(before)))
	require.Contains(t, before.LateRecords(o.Ends)[0].Text, "offsets 9 to 11 of partition 0")
	require.Equal(t, "source-end-is-unknown", codesOf(before.LateRecords(nil)))
}

func TestOnlyOffsetsOfCopiedRecordsAreCopied(t *testing.T) {
	g := SourceGroup{
		Offsets: map[Partition]GroupOffset{
			{"t", 0}: {Offset: 20, Metadata: "m"},
			{"t", 1}: {Unstable: true},
			{"t", 2}: {Offset: 1},
			{"t", 3}: {},
		},
	}
	states := States{
		{"t", 0}: {HighWatermark: 9, Compared: true},
		{"t", 1}: {Compared: true},
		{"t", 2}: {HighWatermark: 9},
	}
	require.Equal(t, map[Partition]GroupOffset{{"t", 0}: {Offset: 9, Metadata: "m"}}, g.OffsetsToCopy(states))
}

func TestAGroupThatReadsHereWithoutAnOffsetIsAnObstacle(t *testing.T) {
	o := exactCopy()
	o.Groups[0].Stored, o.Groups[0].Blocked = nil, map[Partition]bool{orders0: true}
	require.Equal(t, "group-is-behind", codesOf(o.Obstacles()))
	require.Contains(t, o.Obstacles()[0].Text, "stop them until it is copied")
}

func TestATopicThatTheSourceLacksIsKeptBeforeItIsDeleted(t *testing.T) {
	o := exactCopy()
	clear(o.Source)
	require.Regexp(t, "grant Read.*mirror failover.*if its records may be lost, delete it here", o.Obstacles()[0].Text)
}

func TestAMovedGroupThatIsFurtherAtTheSourceIsAnObstacle(t *testing.T) {
	o := exactCopy()
	g := &o.Groups[0]
	g.Name, g.Stored, g.Moved = "the `shop`", nil, map[Partition]bool{orders0: true, {"not-chosen", 0}: true}
	g.Overtaken = map[Partition]bool{{"not-chosen", 0}: true}
	require.Empty(t, o.Obstacles())

	g.Overtaken[orders0] = true
	require.Equal(t, "group-is-further-at-source", codesOf(o.Obstacles()))

	o.Topics[0].Leaders = []cluster.BrokerID{1, 1, 1}
	g.Overtaken[Partition{"orders", 2}] = true
	require.Contains(t, o.overtakenObstacle(*g).Text,
		"`strandline group delete-offsets $'the \\x60shop\\x60' --topic orders:0,2`")
}

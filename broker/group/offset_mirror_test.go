package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestACopiedOffsetReplacesOnlyACopy(t *testing.T) {
	for name, c := range map[string]struct {
		target  MirrorTarget
		outcome MirrorOutcome
		write   bool
	}{
		"absent":            {MirrorTarget{}, MirrorStored, true},
		"members":           {MirrorTarget{Subscribed: true}, MirrorBlocked, false},
		"members, a copy":   {MirrorTarget{Subscribed: true, Stored: &CommittedOffset{Mirrored: true}}, MirrorOvertaken, false},
		"open transaction":  {MirrorTarget{Pending: true}, MirrorBlocked, false},
		"pending, a copy":   {MirrorTarget{Pending: true, Stored: &CommittedOffset{Offset: 5, Mirrored: true}}, MirrorMoved, false},
		"local commit":      {MirrorTarget{Stored: &CommittedOffset{Offset: 6}}, MirrorMoved, false},
		"an equal commit":   {MirrorTarget{Stored: &CommittedOffset{Offset: 5}}, MirrorMoved, false},
		"an earlier commit": {MirrorTarget{Stored: &CommittedOffset{Offset: 4}}, MirrorOvertaken, false},
		"earlier topic": {
			MirrorTarget{Stored: &CommittedOffset{Offset: 5, TopicID: cluster.TopicID{2}}}, MirrorStored, true,
		},
		"rewind": {
			MirrorTarget{Stored: &CommittedOffset{Offset: 9, Mirrored: true, CommitTime: noon}}, MirrorStored, true,
		},
		"other metadata": {
			MirrorTarget{Stored: &CommittedOffset{Offset: 5, Mirrored: true, CommitTime: noon, Metadata: "m"}},
			MirrorStored, true,
		},
		"unchanged": {
			MirrorTarget{Stored: &CommittedOffset{Offset: 5, Mirrored: true, CommitTime: noon}}, MirrorStored, false,
		},
		"an hour old": {
			MirrorTarget{Stored: &CommittedOffset{Offset: 5, Mirrored: true, CommitTime: noon.Add(-time.Hour)}},
			MirrorStored, true,
		},
	} {
		outcome, write := c.target.Copy(noon, OffsetConfig{Retention: 24 * time.Hour},
			CommitPartition{TopicID: cluster.TopicID{1}, Offset: 5})
		require.Equal(t, c.outcome, outcome, name)
		require.Equal(t, c.write, write, name)
	}
}

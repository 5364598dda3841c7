package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/backup"
)

const streamsMetadata = "AgAAAZQ1Z4kA"

func savedByStreams(topic string, offset cluster.Offset) backup.Group {
	g := savedAt("streams", topic, offset)
	g.Offsets[0].Metadata = streamsMetadata
	return g
}

func TestOffsetsOfStreamsAreKnownByTheirMetadata(t *testing.T) {
	for metadata, want := range map[string]bool{
		streamsMetadata:                true,
		"AQAAAZQ1Z4kA":                 true, // version 1
		"Av//////////AAAAAQAAAAFr":     true, // no time yet, and a processor's metadata
		"":                             false,
		"AgAAAZQ1Z4k=":                 false, // too short
		"AwAAAZQ1Z4kA":                 false,
		"checkpoint 12":                false,
		"bm90ZXMgb2YgYSBjb25zdW1lcg==": false,
	} {
		require.Equal(t, want, backup.Offset{Metadata: metadata}.IsFromStreams(), metadata)
	}
}

// V9.
func TestARestoreAppliesNoSavedOffsetOfStreams(t *testing.T) {
	r := newRestoredCluster(t)
	r.saved.Groups = []backup.Group{savedByStreams("t", 900), savedAt("plain", "t", 900)}
	require.Equal(t, map[string]cluster.Offset{"plain": 900}, r.planRecovery().raised.byGroup())

	r.force(cluster.Cut{Epoch: 1004, Offset: 300})
	require.Equal(t, map[string]cluster.Offset{"streams": 300}, r.planRecovery().missing.byGroup(), "V7")
}

// V9.
func TestATopicThatARestoreHasLostReturnsWithoutTheOffsetsOfStreams(t *testing.T) {
	r := newRestoredCluster(t)
	r.saved.Groups = []backup.Group{savedByStreams("lost", 90), savedAt("plain", "lost", 90)}
	plan := func() map[string]cluster.Offset {
		v := r.ownSurvey(r.saved)
		stored := v.partition(firstPartition("lost"))
		stored.End, stored.Name = 100, "lost"
		return r.planFrom(v, "lost").byGroup()
	}
	require.Equal(t, map[string]cluster.Offset{"plain": 90}, plan())

	r.saved.Restores = 1
	require.Equal(t, map[string]cluster.Offset{"plain": 90, "streams": 90}, plan(), "committed since the restore")
}

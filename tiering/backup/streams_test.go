package backup

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAChangelogBelongsToAGroupOfStreams(t *testing.T) {
	saved := []*Offsets{{Groups: []Group{
		{ID: "app", Offsets: []Offset{{Metadata: "AgAAAZQ1Z4kA"}}},
		{ID: "plain", Offsets: []Offset{{}}},
	}}}
	for topic, want := range map[string]bool{
		"app-counts-changelog":   true,
		"app-counts-repartition": false,
		"app-changelog":          false,
		"apple-counts-changelog": false,
		"plain-counts-changelog": false,
	} {
		require.Equal(t, want, IsChangelog(topic, saved), topic)
	}
}

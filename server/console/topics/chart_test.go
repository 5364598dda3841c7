package topics

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

// drawn returns each row with the places of its spans.
func drawn(s offsetChart) string {
	var words []string
	for _, l := range s.Lanes {
		words = append(words, l.Name+":")
		for _, part := range l.Spans {
			words = append(words, fmt.Sprintf("%s %g+%g", part.Kind, part.X, part.Width))
		}
	}
	return strings.Join(words, " ")
}

func TestStripsOfEachKindOfPartition(t *testing.T) {
	type state = report.PartitionState
	tiered := state{
		LogStartOffset:   1000,
		LocalStartOffset: 1400,
		RemoteEndOffset:  1600,
		ActiveOffset:     new(cluster.Offset(1900)),
		LogEndOffset:     2000,
	}
	older, compacted := tiered, tiered
	older.ActiveOffset = nil
	compacted.TierCompaction = &report.TierCompaction{LiveBytes: 3, DeadBytes: 2, UnindexedBytes: 1}
	for name, c := range map[string]struct {
		state
		tiered, uploads bool
		want            string
	}{
		"tiered":        {tiered, true, true, "store: bucket 0+60 waiting 60+30 unsealed 90+10 disk: disk 40+60"},
		"older release": {older, true, true, "store: bucket 0+60 waiting 60+40 disk: disk 40+60"},
		"no uploads":    {tiered, true, false, "store: bucket 0+60 disk: disk 40+60"},
		"compacted":     {compacted, true, false, "store: bucket 0+60 disk: disk 40+60 compact: dead 0+20 unindexed 50+10"},
		"untiered":      {state{LogStartOffset: 5, LocalStartOffset: 5, LogEndOffset: 9}, false, false, "disk: disk 0+100"},
		"compacted locally": {
			state{LogEndOffset: 10, LocalCompaction: &report.LocalCompaction{DeadBytes: 1, UnindexedBytes: 3, EndOffset: 8}},
			false, false, "disk: disk 0+100 compact: dead 0+20 unindexed 20+60",
		},
		"empty": {
			state{LogStartOffset: 7, LocalStartOffset: 7, RemoteEndOffset: 7, LogEndOffset: 7}, true, true, "",
		},
		"offline": {
			state{LocalStartOffset: -1, RemoteEndOffset: 50, LogEndOffset: -1}, true, true, "store: bucket 0+100 disk:",
		},
		"nothing known": {state{LocalStartOffset: -1, LogEndOffset: -1}, true, true, ""},
		"one in a billion": {
			state{LocalStartOffset: 1e9, RemoteEndOffset: 1e9, LogEndOffset: 1e9 + 1},
			true, true,
			"store: bucket 0+100 waiting 99.4+0.6 disk: disk 99.4+0.6",
		},
	} {
		require.Equal(t, c.want, drawn(newOffsetChart(c.state, c.tiered, c.uploads, nil)), name)
	}
}

func TestCloseGroupsShareALabel(t *testing.T) {
	labels := func(offsets ...int64) (texts []string, lines int) {
		var positions []groupPosition
		for i, offset := range offsets {
			positions = append(positions, groupPosition{
				consumingGroup: &consumingGroup{Mark: letterLabel(i)},
				Offset:         offset,
			})
		}
		ticks := newOffsetChart(report.PartitionState{LogStartOffset: 1000, LogEndOffset: 2000}, false, false,
			positions).Ticks
		for _, tick := range ticks {
			if tick.Label != "" {
				texts = append(texts, fmt.Sprintf("%s at %g", tick.Label, tick.X))
			}
		}
		return texts, len(ticks)
	}
	texts, lines := labels(2000, 3, 1500, 1520, 2000, 2000, 9999)
	require.Equal(t, []string{"B at 0", "C D at 50", "A E +2 at 100"}, texts)
	require.Equal(t, 4, lines)
	require.Equal(t, []string{"Z", "AA", "BA"}, []string{letterLabel(25), letterLabel(26), letterLabel(52)})
}

func TestCommandsCanBePasted(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	require.Equal(t, "strandline topic alter t --config 'k=$(x) y'",
		topicCommand(r, "alter", "t", "--config", "k=$(x) y"))
	require.Equal(t, "strandline topic delete -- --force", topicCommand(r, "delete", "--force"))
}

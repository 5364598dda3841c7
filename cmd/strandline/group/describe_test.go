package group

import (
	"testing"

	"github.com/stretchr/testify/require"

	ops "strandline/admin/group"
	"strandline/admin/output"
)

func TestBehindNamesOffsetsThatWereDeletedUnread(t *testing.T) {
	var g ops.Group
	g.LagMs = output.IntOf(0)
	require.Equal(t, "caught up", behindText(g))
	g.Offsets = []ops.Offset{{Unread: ops.Unread{Deleted: 30}}, {Unread: ops.Unread{Deleted: 4}}}
	require.Equal(t, "caught up; offsets that left the log before the group read them: 34", behindText(g))
}

func TestBehindNamesACommitBeyondTheEnd(t *testing.T) {
	g := ops.Group{Offsets: []ops.Offset{{Lag: output.IntOf(-5)}, {Lag: output.IntOf(0)}}}
	require.Contains(t, behindText(g), "unknown; the group has committed beyond the end of 1 partition,")
}

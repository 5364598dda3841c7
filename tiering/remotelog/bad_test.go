package remotelog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

func TestABranchIsOfferedTheTrimBeforeItSkipsAnObject(t *testing.T) {
	bad := BadObject{Segment: catalog.Segment{ID: cluster.SegmentID{1}, End: 10}, attached: true}
	require.Regexp(t, "`strandline topic trim` .* the source's log start offset.* seek to offset 10,", bad.Remedy())
}

package topic

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestAPreviewPromisesOnlyWhatIsUploaded(t *testing.T) {
	cuts := []PartitionTrim{{Partition: 0, Old: 10, New: 100}, {Partition: 1, Old: 0, New: 5}}
	text := func(paused bool, uploadedEnds ...int64) string {
		undo := undoOfTrim("t", report.Undo{WindowMs: 1000, UploadsPaused: paused})
		undo.atRisk = atRiskIn(cuts, uploadedEnds)
		return undo.Text(func(args string) string { return args })
	}
	require.NotContains(t, text(false, 100, 9), "upload")
	require.Regexp(t, "^this can be undone.*only if.*: offsets 40 to 99 in partition 0$", text(false, 40, 5))
	require.Regexp(t, "^this can be undone.*only if", text(false), "a broker of an earlier release")
	require.Regexp(t, "^uploads.*cannot return: offsets 10 to 99 in partition 0, offsets 0 to 4 in partition 1$",
		text(true, 0, 0))
	require.Regexp(t, "cannot return: offsets 40 to 99 .*For the uploaded records, this can be undone", text(true, 40, 5))
	require.Regexp(t, "^uploads.*If you go on, this can be undone", text(true, 100, 5))
	cuts[1].New = unknownEnd
	require.Contains(t, text(true, 100, 5), "cannot return: any offsets from 5 on in partition 1")
}

func TestADeletionThatLostRecordsPromisesNoUndo(t *testing.T) {
	undo := undoOfTrim("t", report.Undo{WindowMs: 1000, Unsaved: "offsets 0 to 9 in partition 0"})
	for _, undo.UnknownNodes = range [][]int32{nil, {2}} {
		text := undo.Text(func(args string) string { return args })
		require.Regexp(t, "^these records.*cannot return: offsets 0 to 9 .*uploaded can return.*topic restore t`$", text)
		require.NotContains(t, text, "can be undone")
	}
}

func TestOnlyTheDeletionOfACompactedTopicHasTheDefaultWindow(t *testing.T) {
	terms := report.Undo{WindowMs: 86_400_000, CompactedWindowMs: new(int64(0))}
	require.True(t, undoOfTrim("t", terms).Possible())

	terms.Compacted = true
	require.True(t, undoOfDelete("t", terms).Possible())
	require.Equal(t, "this cannot be undone, because "+compactedObstacle, undoOfTrim("t", terms).Text(strings.Clone))

	terms.CompactedWindowMs = new(int64(1000))
	require.EqualValues(t, 1000, undoOfTrim("t", terms).WindowMs)
	terms.CompactedWindowMs = nil
	require.Equal(t, terms.WindowMs, undoOfTrim("t", terms).WindowMs, "an earlier release has one window")
}

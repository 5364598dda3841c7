package fetcher

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

func TestSkippedOffsets(t *testing.T) {
	runAll(t, map[string]func(*world, *batches){
		"are stored before the log start moves": func(w *world, theirs *batches) {
			w.refusesNotes = true
			theirs.trim(10)
			w.pass(time.Minute)
			require.EqualValues(w.t, 3, w.ours[0].end())
			require.Contains(w.t, w.state().Reason, "the controller has not recorded")
			w.refusesNotes = false
			w.requireCaughtUp()
			require.Equal(w.t, []request.OffsetRange{{From: 3, To: 10}}, w.skipped[0].Ranges)
		},
		"count in a partition that was empty under the last leader": func(w *world, _ *batches) {
			w.leadership++
			w.theirs[1].trim(10)
			w.requireCaughtUp()
			require.EqualValues(w.t, 10, w.skipped[1].Count())
		},
		"are withdrawn if the next leader can copy them": func(w *world, theirs *batches) {
			w.skipped[0] = w.skipped[0].With(request.OffsetRange{From: 3, To: 5})
			w.leadership++
			theirs.write("d", "e")
			w.requireCaughtUp()
			require.Zero(w.t, w.state().Skipped)
		},
	})
}

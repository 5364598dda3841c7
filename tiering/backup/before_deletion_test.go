package backup

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// In each case, partition 0 has the trouble, and another leader's partition is uploaded in three steps.
func TestADeletionWaitsOnlyBriefly(t *testing.T) {
	for name, c := range map[string]struct {
		timeout, wait time.Duration
		why           string
		hangs         bool
	}{
		"far behind":    {timeout: time.Minute, wait: deletionWaitMax},
		"short timeout": {timeout: 2 * time.Second, wait: time.Second},
		"store is down": {timeout: time.Minute, wait: deletionWaitOnFailure, why: "refused"},
		"disk hangs":    {timeout: time.Minute, wait: deletionWaitMax, hangs: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				step := func(_ context.Context, open []FlushItem) []FlushItem {
					after := slices.Clone(open)
					switch it := &after[0]; {
					case it.Partition.Partition == 1:
						it.Bytes--
						it.Done = it.Bytes == 0
					case c.hangs:
						<-t.Context().Done()
					default:
						it.Why = c.why
					}
					return after
				}
				request, endRequest := context.WithTimeout(t.Context(), c.timeout)
				defer endRequest()
				ctx, cancel := withDeletionDeadline(request)
				defer cancel()
				began := time.Now()
				healthy := FlushItem{Partition: cluster.TopicPartition{Partition: 1}, Bytes: 3}
				unsaved := awaitShares(ctx, map[cluster.BrokerID][]FlushItem{1: {{}}, 2: {healthy}}, step)
				require.Equal(t, []FlushItem{{Why: c.why}}, unsaved)
				require.WithinDuration(t, began.Add(c.wait), time.Now(), deletionPollMax)
			})
		})
	}
}

func TestUnsavedRecordsAreNamed(t *testing.T) {
	require.Equal(t, "any offsets from 4 on", FlushItem{}.unsavedText(4))
	require.Equal(t, "offsets 4 to 4", FlushItem{Sealed: true, End: 5}.unsavedText(4))
	require.Equal(t, "perhaps some offsets below 5", FlushItem{Sealed: true, End: 5}.unsavedText(5))
}

package flush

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
				step := func(_ context.Context, open []Item) []Item {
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
				healthy := Item{Partition: cluster.TopicPartition{Partition: 1}, Bytes: 3}
				after := awaitShares(ctx, map[cluster.BrokerID][]Item{1: {{}}, 2: {healthy}}, step)
				require.ElementsMatch(t, []Item{{Why: c.why}, {Partition: healthy.Partition, Done: true}}, after)
				require.WithinDuration(t, began.Add(c.wait), time.Now(), deletionPollMax)
			})
		})
	}
}

func TestUnsavedRecordsAreNamed(t *testing.T) {
	require.Equal(t, "any offsets from 4 on", Item{}.unsavedText(4))
	require.Equal(t, "offsets 4 to 4", Item{Sealed: true, End: 5}.unsavedText(4))
	require.Equal(t, "perhaps some offsets below 5", Item{Sealed: true, End: 5}.unsavedText(5))
}

func TestRecordsThatArriveDuringTheWaitAreUploadedOrNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stuck, idle, growing = 0, 1, 2
		ends := []cluster.Offset{stuck: 5, idle: 5, growing: 5}
		upload := func(ctx context.Context, items []Item) (after []Item) {
			require.NoError(t, ctx.Err())
			for _, it := range items {
				it.Sealed = true
				it.End = ends[it.Partition.Partition]
				it.Done = it.Partition.Partition != stuck
				if !it.Done {
					<-ctx.Done()
				}
				after = append(after, it)
			}
			ends[growing] += 10
			return after
		}
		var items []Item
		for n := range int32(len(ends)) {
			items = append(items, Item{Partition: cluster.TopicPartition{Partition: n}})
		}
		ctx, cancel := withDeletionDeadline(t.Context())
		defer cancel()
		named := map[int32]string{}
		for _, it := range uploadTwice(ctx, items, upload) {
			named[it.Partition.Partition] = it.lostWithTopicText(0)
		}
		want := map[int32]string{stuck: "offsets 0 to 4 and any later ones", growing: "any offsets from 15 on"}
		require.Equal(t, want, named)
	})
}

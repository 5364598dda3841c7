package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestAPendingComparisonIsNotAhead(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	w.create("t", 1, nil)
	g := &Guard{cfg: GuardConfig{Metadata: fixedImage{img: w.img}}, comparisons: storeComparisons{}}
	g.active.Store(true)
	require.ErrorIs(t, g.Problem(), ErrNotComparedWithStore)
	require.NoError(t, g.Ahead())
	g.comparisons.record(cluster.TopicPartition{Topic: idOf("t")}, storeComparison{ahead: true})
	require.ErrorIs(t, g.Ahead(), ErrStoreAhead)
}

func TestDeletionsWaitForTheRestoreCheck(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	w.create("tiered", 1, nil)
	w.create("local", 1, map[string]string{"remote.storage.enable": "false"})
	check := &RestoreCheck{answered: make(chan struct{})}
	g := &Guard{cfg: GuardConfig{Metadata: fixedImage{img: w.img}, Check: check}, settled: make(chan struct{})}
	waiting := func() []bool {
		return []bool{g.KeepsRecords(idOf("tiered")), g.KeepsRecords(idOf("local")), g.KeepsLocalSegments()}
	}
	g.started = time.Now()
	require.Equal(t, []bool{true, true, true}, waiting())
	require.NoError(t, g.Withheld(cluster.TopicPartition{Topic: idOf("tiered")}))

	g.started = time.Now().Add(-localDeletionWaitMax)
	g.actOnRestoreCheck(t.Context())
	require.Equal(t, []bool{true, false, false}, waiting())

	g.started = time.Now()
	close(check.answered)
	g.actOnRestoreCheck(t.Context())
	require.Equal(t, []bool{false, false, false}, waiting())
	require.NoError(t, g.AwaitRestoreCheck(t.Context()))
}

func TestARestoreThatTheControllerHasNotRecordedIsAProblem(t *testing.T) {
	check := &RestoreCheck{answered: make(chan struct{}), finding: restoreFinding{number: 1}}
	g := &Guard{cfg: GuardConfig{Check: check}, settled: make(chan struct{})}
	require.NoError(t, g.Problem())
	close(check.answered)
	require.ErrorContains(t, g.Problem(), "upgrade those of an earlier release")
	require.NoError(t, g.Ahead())
	close(g.settled)
	require.NoError(t, g.Problem())
}

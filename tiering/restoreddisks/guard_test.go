package restoreddisks

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/location"
	"strandline/tiering/restoreddisks/rules"
)

func TestAPendingComparisonIsNotAhead(t *testing.T) {
	meta := newFakeMetadata(t)
	meta.create("t", nil)
	g := &Guard{cfg: GuardConfig{Metadata: meta}, comparisons: storeComparisons{}}
	g.active.Store(true)
	require.ErrorIs(t, g.Problem(), ErrNotComparedWithStore)
	require.NoError(t, g.Ahead())
	g.comparisons.record(cluster.TopicPartition{Topic: inventorytest.TopicIDOf("t")}, storeComparison{ahead: true})
	require.ErrorIs(t, g.Ahead(), ErrStoreAhead)
}

func TestDeletionsWaitForTheRestoreCheck(t *testing.T) {
	meta := newFakeMetadata(t)
	meta.create("tiered", nil)
	meta.create("local", map[string]string{"remote.storage.enable": "false"})
	check := &Check{}
	g := &Guard{cfg: GuardConfig{Metadata: meta, Check: check}}
	waiting := func() []bool {
		return []bool{
			g.KeepsRecords(inventorytest.TopicIDOf("tiered")).Stops(hold.Retention),
			g.KeepsRecords(inventorytest.TopicIDOf("local")).Stops(hold.Retention),
			g.KeepsLocalSegments().Stops(hold.Eviction),
		}
	}
	g.started = time.Now()
	require.Equal(t, []bool{true, true, true}, waiting())
	require.True(t, g.DelaysLocalCompaction(inventorytest.TopicIDOf("tiered")))
	require.Nil(t, g.Withheld(cluster.TopicPartition{Topic: inventorytest.TopicIDOf("tiered")}))

	g.started = time.Now().Add(-rules.LocalDeletionWaitMax)
	g.actOnRestoreCheck(t.Context())
	require.Equal(t, []bool{true, false, false}, waiting())
	require.False(t, g.DelaysLocalCompaction(inventorytest.TopicIDOf("tiered")))

	g.started = time.Now()
	check.answer(rules.Finding{})
	g.actOnRestoreCheck(t.Context())
	require.Equal(t, []bool{false, false, false}, waiting())
	require.Nil(t, g.AwaitRestoreCheck(t.Context()))
}

func TestARestoreThatTheControllerHasNotRecordedIsAProblem(t *testing.T) {
	check := &Check{}
	g := &Guard{cfg: GuardConfig{Metadata: newFakeMetadata(t), Check: check}}
	require.NoError(t, g.Problem())
	check.state.update(findRestore)
	require.ErrorContains(t, g.Problem(), "start all voters")
	require.NoError(t, g.Ahead())
	check.state.update((*rules.State).Settle)
	require.NoError(t, g.Problem())
}

func TestAnOperatorEndsOnlyTheWaitForTheStore(t *testing.T) {
	meta := newFakeMetadata(t)
	meta.create("t", nil)
	check := &Check{}
	g := &Guard{cfg: GuardConfig{Metadata: meta, Check: check, Logger: slog.New(slog.DiscardHandler)}}
	g.started = time.Now()
	require.Equal(t, []*hold.Hold{holdUnchecked}, g.Holds())

	require.True(t, g.ResumeWithoutStore())
	require.Empty(t, g.Holds())
	require.Nil(t, g.KeepsLocalSegments())
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.True(t, g.AwaitRestoreCheck(ended).Stops(hold.Uploads), "the claim still waits")

	check.state.update(findRestore)
	require.False(t, g.ResumeWithoutStore())
	require.Same(t, holdUnmarked, g.KeepsRecords(inventorytest.TopicIDOf("t")))
}

func TestNobodyWaitsForAnUnmountedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := &Check{}
		g := &Guard{cfg: GuardConfig{Check: check}}
		unmounted := &hold.Hold{}
		time.AfterFunc(time.Second, func() { check.state.update(func(s *rules.State) { s.FindUnmounted(unmounted) }) })
		require.Same(t, unmounted, g.AwaitRestoreCheck(t.Context()))

		check.state.update(func(s *rules.State) { s.Respond(rules.Claim{}) })
		time.AfterFunc(time.Second, func() {
			check.answer(rules.Finding{})
			check.state.update((*rules.State).Settle)
		})
		require.Nil(t, g.AwaitRestoreCheck(t.Context()))
		require.True(t, check.state.get().Settled, "a mount alone does not answer the check")
	})
}

func TestARunningBrokerComparesAfterEachRecordedRestore(t *testing.T) {
	meta := newFakeMetadata(t)
	meta.create("t", nil)
	tp := cluster.TopicPartition{Topic: inventorytest.TopicIDOf("t")}
	fs := disktest.NewCrash(1)
	require.NoError(t, disk.EnsureDir(fs, "/m"))
	g := &Guard{
		cfg: GuardConfig{
			Metadata: meta,
			Check:    &Check{}, // the store has not answered
			Files:    location.Files{FS: fs, Ballast: disk.NewBallast(fs, disk.BallastConfig{}), MetadataDir: "/m"},
			Logger:   slog.New(slog.DiscardHandler),
		},
		comparisons: storeComparisons{},
	}
	require.Nil(t, g.Withheld(tp))
	for number := range uint32(2) {
		meta.do(image.RestoreRecords(number+1, request.RestoreNoticed)...)
		require.Same(t, holdNotCompared, g.Withheld(tp), "the Guard's goroutine has not run yet")
		require.ErrorIs(t, g.Problem(), ErrNotComparedWithStore)
		g.actOnRecordedRestore()
		require.Same(t, holdNotCompared, g.Withheld(tp))
		g.comparisons.record(tp, storeComparison{})
		g.actOnRecordedRestore()
		require.Nil(t, g.Withheld(tp))
	}
	_, err := fs.Stat(g.comparisonPendingPath())
	require.NoError(t, err)

	g.endComparison()
	g.cfg.Broker.Store.Attached = true
	meta.do(image.RestoreRecords(3, request.RestoreNoticed)...)
	require.Nil(t, g.Withheld(tp), "a source's store is always ahead")
}

func findRestore(s *rules.State) { s.Answer(rules.Finding{Number: 1}) }

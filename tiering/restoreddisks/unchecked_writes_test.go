package restoreddisks

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/request"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/location"
	"strandline/tiering/restoreddisks/rules"
)

// newGuardConfig describes a lone broker with the topic t, whose store has not answered.
func newGuardConfig(t *testing.T) (GuardConfig, *fakeMetadata) {
	meta := newFakeMetadata(t)
	meta.create("t", nil)
	fs := disktest.NewCrash(1)
	require.NoError(t, disk.EnsureDir(fs, "/m"))
	require.NoError(t, disk.EnsureDir(fs, "/l"))
	return GuardConfig{
		Metadata: meta,
		CatchUp:  func(context.Context) error { return nil },
		Check:    &Check{},
		Files:    location.Files{FS: fs, Ballast: fs, MetadataDir: "/m", LogDirs: []string{"/l"}},
		Logger:   slog.New(slog.DiscardHandler),
	}, meta
}

// D3.
func TestWritesBeforeTheStoresAnswerAreRememberedUntilAllPartitionsMatch(t *testing.T) {
	cfg, meta := newGuardConfig(t)
	start := func() *Guard {
		g := &Guard{cfg: cfg}
		g.prepareUncheckedWrites(t.Context())
		return g
	}
	require.False(t, start().WritesAreChecked())
	g := start()
	require.False(t, g.WritesAreChecked())
	require.Len(t, meta.requests, 2)
	skipped := func(start int) int {
		raised := meta.requests[start].(request.RaiseCounters).LeaderEpochs
		return int(raised[cluster.TopicPartition{Topic: inventorytest.TopicIDOf("t")}])
	}
	require.InDelta(t, 300, skipped(0), 200)
	require.InDelta(t, 12, skipped(1), 8, "a later start of one outage skips few")

	g.active.Store(true)
	cfg.Check.state.update(findRestore)
	cfg.Check.state.update((*rules.State).Settle)
	g.endUncheckedWrites()
	require.False(t, g.WritesAreChecked(), "a partition's store is ahead")
	g.active.Store(false)
	g.endUncheckedWrites()
	require.True(t, g.WritesAreChecked())
	cfg.Check = &Check{}
	cfg.Check.answer(rules.Finding{})
	require.True(t, start().WritesAreChecked())
}

// D3.
func TestWhichStartsSkipLeaderEpochs(t *testing.T) {
	for name, c := range map[string]struct {
		prepare        func(*Guard, *fakeMetadata)
		checked, skips bool
	}{
		"the store has answered": {func(g *Guard, _ *fakeMetadata) { g.cfg.Check.answer(rules.Finding{}) }, true, false},
		"writes wait for it":     {func(g *Guard, _ *fakeMetadata) { g.active.Store(true) }, true, false},
		"a copy": {func(g *Guard, _ *fakeMetadata) {
			g.cfg.Check.state.update(func(s *rules.State) { s.Respond(rules.Claim{ByDiskCopy: true}) })
			g.active.Store(true)
		}, true, true},
		"a cluster": {func(_ *Guard, m *fakeMetadata) {
			m.do(command.NodeRegistered{Node: request.Node{ID: 1}})
		}, false, false},
	} {
		cfg, meta := newGuardConfig(t)
		g := &Guard{cfg: cfg}
		c.prepare(g, meta)
		g.prepareUncheckedWrites(t.Context())
		require.Equal(t, c.checked, g.WritesAreChecked(), name)
		require.Equal(t, c.skips, len(meta.requests) > 0, name)
	}
}

func TestAGapBelowALogStartsAComparison(t *testing.T) {
	cfg, _ := newGuardConfig(t)
	require.Empty(t, (&Guard{cfg: cfg}).reasonToCompareAtStart())
	cfg.Gaps = map[cluster.TopicPartition]cluster.Offset{{}: 10}
	require.Equal(t, causeGap, (&Guard{cfg: cfg}).reasonToCompareAtStart())
}

// D4.
func TestAShortLogIsARestoreOnlyIfTheOperatorSaysSo(t *testing.T) {
	cfg, meta := newGuardConfig(t)
	g := &Guard{cfg: cfg}
	short := []partition.Status{{Topic: "t", WholeLog: true}, {Topic: "app-tail-changelog"}}
	require.NoError(t, g.JudgeShortLogs(t.Context(), short))
	require.Empty(t, meta.requests)

	cfg.Check.cfg.Files = cfg.Files
	require.NoError(t, disk.WriteFileAtomic(cfg.Files.FS, "/l/remote-claim.json", nil))
	require.NoError(t, g.JudgeShortLogs(t.Context(), nil))
	require.Empty(t, meta.requests)
	require.NoError(t, g.JudgeShortLogs(t.Context(), short))
	require.Equal(t, []request.Request{request.MarkRestore{Number: 1, Stage: request.RestoreNoticed}}, meta.requests)
}

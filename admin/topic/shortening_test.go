package topic

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/metadata/config"
)

func TestAShorteningHasBothValuesInWords(t *testing.T) {
	year := described(config.Layers{Topic: map[string]string{"retention.ms": "31536000000"}})
	require.Equal(t, []string{"retention.ms changes from 365 days (31536000000) to 6 min (360000)"},
		year.shortening(Change{Set: []string{"retention.ms=6m"}}).Values)
	require.Equal(t, []string{"retention.ms changes from 365 days (31536000000) to 7 days (604800000)"},
		year.shortening(Change{Reset: []string{"retention.ms"}}).Values)
	require.Zero(t, year.shortening(Change{Set: []string{"retention.ms=400d", "local.retention.ms=1"}}))

	compacted := described(config.Layers{Topic: map[string]string{"cleanup.policy": "compact"}})
	require.Contains(t, compacted.shortening(Change{Set: []string{"cleanup.policy=delete"}}).Values,
		"retention.ms begins to apply, and is 7 days (604800000)")
}

func TestOnlyAShorteningWaitsAndCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &client.Flags{Stderr: &strings.Builder{}}
		s := Shortening{Losses: []string{"Retention gets shorter."}}
		began := time.Now()
		require.NoError(t, new(Shortening).Announce(t.Context(), c, "topic t", true))
		require.NoError(t, s.Announce(t.Context(), c, "topic t", false))
		require.Zero(t, time.Since(began))
		require.NoError(t, s.Announce(t.Context(), c, "topic t", true))
		require.Equal(t, 10*time.Second, time.Since(began))

		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		defer cancel()
		require.ErrorIs(t, s.Announce(ctx, c, "topic t", true), errCancelled)
	})
}

func TestAShorteningSaysHowLongTheStoreKeepsItsRecords(t *testing.T) {
	say := func(terms report.Undo, topic map[string]string) string {
		var s Shortening
		s.addUndo(undoOfShortening("t", terms, config.Layers{Topic: topic}))
		said := &strings.Builder{}
		require.NoError(t, s.Announce(t.Context(), &client.Flags{Stderr: said}, "topic t", false))
		return said.String()
	}
	hour := map[string]string{"retention.ms": "3600000"}
	terms := report.Undo{WindowMs: 86_400_000, CompactedWindowMs: new(int64(0))}
	require.Regexp(t, "keeps what this change drops for 1 day.*topic restore t.*window.ms=0", say(terms, hour))
	require.Contains(t, say(terms, map[string]string{"cleanup.policy": "compact"}), compactedObstacle)

	terms.AgeWithoutUploadsMs = new(int64(3_600_001))
	require.Contains(t, say(terms, hour), "for 1 day")
	terms.AgeWithoutUploadsMs = new(int64(1000))
	require.Contains(t, say(terms, hour), "cannot be undone, because "+firstLimitObstacle)

	require.Empty(t, say(report.Undo{Obstacle: "remote.recovery.window.ms is 0"}, hour))
	require.Empty(t, say(report.Undo{}, hour), "another program has no window")
}

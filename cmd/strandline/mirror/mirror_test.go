package mirror

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/admin/usage"
	"strandline/broker/mirror"
	"strandline/internal/finding"
)

func TestOnlyGivenFlagsChangeAMirror(t *testing.T) {
	for flags, want := range map[string]string{
		"--acls=false --rate 0 --exclude=": `{"properties":null,"exclude":"","acls":false,"rate":0}`,
		"--source a:1,b:2 --topics a{1,2}": `{"source":["a:1","b:2"],"properties":null,"topics":"a{1,2}"}`,
	} {
		cmd := newAlter(&client.Flags{})
		require.NoError(t, cmd.ParseFlags(strings.Fields(flags)))
		change, err := changeFromFlags(cmd, &client.Flags{})
		require.NoError(t, err)
		sent, err := json.Marshal(change)
		require.NoError(t, err)
		require.JSONEq(t, want, string(sent))
	}
}

func TestUsageErrors(t *testing.T) {
	for args, want := range map[string]string{
		"create old":                        "give --source",
		"create old --source=":              "--source: want",
		"alter old":                         "nothing to change",
		"alter old --topics *":              "write it as in",
		"alter old --exclude orders,prices": "in place of commas",
		"alter old --rate fast":             "--rate fast",
		"failover old --execute --topic=":   "--topic is empty",
	} {
		cmd := Command(&client.Flags{})
		cmd.SetArgs(strings.Fields(args + " -b 127.0.0.1:0"))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		var exit *usage.ExitError
		require.ErrorAs(t, cmd.Execute(), &exit, args)
		require.Equal(t, usage.ExitUsage, exit.Code)
		require.ErrorContains(t, exit, want)
	}
}

func TestStatusText(t *testing.T) {
	one := make([]mirror.PartitionLag, 1)
	var out strings.Builder
	require.NoError(t, printMirrors(&out, []mirror.Status{{
		Name:            "old",
		Settings:        &mirror.Settings{Source: []string{"kafka:9092"}, Rate: 1 << 20},
		SourceClusterID: "id",
		Topics: []mirror.TopicStatus{
			{
				Name: "a", State: mirror.TopicCopying, Lag: 7, LagSeconds: 61.5,
				Partitions: []mirror.PartitionLag{{Skipped: 3}},
			},
			{Name: "b", State: mirror.TopicWaiting, Reason: "denied", Lag: -1, LagSeconds: -1, Partitions: one},
			{Name: "c", State: mirror.TopicWaiting, Reason: "denied", Partitions: one},
		},
		Groups: []mirror.GroupStatus{
			{Name: "idle\n", State: mirror.GroupEqual, Partitions: 1},
			{Name: "busy", State: mirror.GroupEqual, Partitions: 1, ActiveAtSource: true},
		},
		Problems: []finding.Finding{{Text: "d exists"}},
	}}, false))
	require.Equal(t, `mirror  old
source  kafka:9092 (cluster id)
topics  all
groups  all
rate    1.0 MiB/s per broker
state   0 of 3 topics caught up, 2 waiting, 0 stopped

topic  state    partitions  records behind  time behind
a      copying  1           7               1 min 1 s
b      waiting  1           -               -
c      waiting  1           0               0 s

group     offsets  partitions  note
"idle\n"  equal    1           ready to move
busy      equal    1           has consumers at the source

a: the source deleted 3 offsets before the mirror got there
b, c: denied
problem: d exists
`, out.String())
}

func TestAnArchiveDoesNotAskItsGroupsToMove(t *testing.T) {
	var out strings.Builder
	printGroups(&out, mirror.Status{
		Settings: &mirror.Settings{OwnRetention: true},
		Groups:   []mirror.GroupStatus{{Name: "idle", State: mirror.GroupEqual, Partitions: 1}},
	})
	require.Contains(t, out.String(), "idle\tequal\t1\tup to date\n")
}

func TestPromoteWaitsOnlyWhileThatCanHelp(t *testing.T) {
	behind := mirror.Promotion{
		Topics:    []mirror.TopicStatus{{Lag: 5, LagSeconds: 2}},
		Obstacles: []finding.Finding{{Text: "a lags"}, {Text: "b lags"}},
	}
	for name, c := range map[string]struct {
		execute  bool
		second   mirror.Promotion
		attempts int
	}{
		"a plan":          {false, behind, 1},
		"it catches up":   {true, mirror.Promotion{Done: true}, 2},
		"a topic stops":   {true, mirror.Promotion{Final: true}, 2},
		"it stays behind": {true, behind, 21},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stderr strings.Builder
			p, attempts := promotion{Flags: &client.Flags{Stderr: &stderr}, execute: c.execute}, 0
			result, err := p.await(t.Context(), 10*time.Second, func(context.Context) (mirror.Promotion, error) {
				if attempts++; attempts == 1 {
					return behind, nil
				}
				return c.second, nil
			})
			require.NoError(t, err)
			require.Equal(t, c.second, result, name)
			require.Equal(t, c.attempts, attempts, name)
			const progress = "waiting: 0 of 1 topic caught up; 5 records and 2 s behind; a lags (and 1 more obstacle)\n"
			require.Equal(t, c.execute, strings.Count(stderr.String(), progress) == 1, name)
		})
	}
}

func TestPromoteWaitsForSchemasWhileTheirComparisonAdvances(t *testing.T) {
	const limit, lastAttempt = 10 * time.Second, 1000
	for name, c := range map[string]struct {
		execute  bool
		steps    func(attempt int64) int64
		finishes bool
	}{
		"it advances":           {true, func(attempt int64) int64 { return attempt }, true},
		"a plan":                {false, func(attempt int64) int64 { return attempt }, true},
		"it starts again twice": {true, func(attempt int64) int64 { return attempt % 400 }, true},
		"it stalls":             {true, func(int64) int64 { return 7 }, false},
		"it keeps starting":     {true, func(attempt int64) int64 { return 1 + attempt%5 }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := promotion{Flags: &client.Flags{Stderr: io.Discard}, execute: c.execute}
			var attempts int64
			result, err := p.await(t.Context(), limit, func(context.Context) (mirror.Promotion, error) {
				if attempts++; attempts == lastAttempt {
					require.Greater(t, time.Until(p.checksDeadline), mirror.StandstillPeriod)
					return mirror.Promotion{Done: c.execute}, nil
				}
				return mirror.Promotion{Obstacles: []finding.Finding{{Text: "schemas"}}, SchemaSteps: c.steps(attempts)}, nil
			})
			require.NoError(t, err)
			require.Equal(t, c.finishes, len(result.Obstacles) == 0, name)
		})
	}
}

func TestPromoteKeepsTheObstaclesWhenItsLastAttemptTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, next := promotion{Flags: &client.Flags{Stderr: io.Discard}, execute: true}, finding.Finding{Text: "a lags"}
		result, err := p.await(t.Context(), attemptPause, func(context.Context) (result mirror.Promotion, _ error) {
			result.Obstacles, next = []finding.Finding{next}, finding.Finding{Code: mirror.CodeChecksTimedOut}
			return result, nil
		})
		require.NoError(t, err)
		require.EqualError(t, p.exitError(t.Context(), result, attemptPause),
			"nothing was changed within --timeout 500ms: a lags")
	})
}

func TestPromoteReportsAnUnansweredAttempt(t *testing.T) {
	p := promotion{execute: true, unanswered: true}
	require.ErrorContains(t, p.exitError(t.Context(), mirror.Promotion{}, time.Second), "was not answered")
	require.NoError(t, p.exitError(t.Context(), mirror.Promotion{Done: true}, time.Second))
}

func TestPromoteNamesSkippedOffsets(t *testing.T) {
	result := mirror.Promotion{Topics: []mirror.TopicStatus{{Name: "a", Partitions: []mirror.PartitionLag{{Skipped: 3}}}}}
	require.Contains(t, new(promotion).text(result), "a: the source deleted 3 offsets")
}

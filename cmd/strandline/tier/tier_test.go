package tier

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/tiering/recovery"
)

func TestErrorsComeBelowTheTable(t *testing.T) {
	var out strings.Builder
	printTierPartitions(&out, []report.TierPartition{
		{Topic: "a", PendingSegments: 1, LastError: "access\n\tdenied"},
		{Topic: "a", Partition: 1, LastError: "access denied"},
		{Topic: "b"},
	})
	table, below, _ := strings.Cut(out.String(), "\n\n")
	require.NotContains(t, table, "denied")
	require.Equal(t, "topic a partition 0, 1: access denied\n", below)
}

func TestARecoveryWithNothingToDoNamesTheWaysToUndoADeletion(t *testing.T) {
	text := nextStepsText(nil, recovery.Request{}, &recovery.Plan{})
	require.Contains(t, text, "--topic")
	require.Contains(t, text, "--as-of")
}

func TestOnlyThePlanForALostClusterHasTheNoteOnTransactions(t *testing.T) {
	printed := func(p recovery.Plan) string {
		var out strings.Builder
		require.NoError(t, printRecoveryPlan(&out, &p))
		return out.String()
	}
	require.Contains(t, printed(recovery.Plan{TakesOverFrom: "old"}), transactionsNote)
	require.Contains(t, printed(recovery.Plan{Whole: true}), transactionsNote)
	undelete := recovery.Plan{Topics: []recovery.PlanTopic{{Name: "t", Action: recovery.Undelete}}}
	require.NotContains(t, printed(undelete), transactionsNote)
}

func TestOnlyAnExecutedTakeoverWarnsOfLateBrokers(t *testing.T) {
	takeover := &recovery.Plan{TakesOverFrom: "old"}
	require.Contains(t, takeoverNote(recovery.Request{Execute: true}, takeover), "Do not recover again")
	require.Empty(t, takeoverNote(recovery.Request{}, takeover))
	require.Empty(t, takeoverNote(recovery.Request{Execute: true}, &recovery.Plan{}))
}

func TestATimeoutNamesTheStore(t *testing.T) {
	failure := &client.ExplainedError{Err: errors.New("no answer")}
	require.Equal(t, "no answer", client.ExplainError(withStoreHint(&client.Flags{}, failure)))
	failure.TimedOut = true
	require.Contains(t, client.ExplainError(withStoreHint(&client.Flags{}, failure)), "waiting for the object store")
}

func TestRemovingAMarkNeedsNoResume(t *testing.T) {
	plan := &recovery.Plan{Topics: []recovery.PlanTopic{{Action: recovery.Unmark}}}
	require.Equal(t, "The recovery is complete.", nextStepsText(nil, recovery.Request{Execute: true}, plan))
}

func TestATopicThatCanReturnIsNotCalledDeleting(t *testing.T) {
	var out strings.Builder
	printDeletedTopics(&out, &report.Tier{
		Deleting: []string{"id1", "id2", "id3"},
		Undoable: []report.UndoableTopic{
			{Topic: "shop", ID: "id1", UndoUntilMs: 1000, Command: "tier recover --topic shop"},
			{ID: "id2", UndoUntilMs: 2000},
		},
	}, func(args string) string { return "strandline " + args })
	require.Contains(t, out.String(), "shop\t1970-01-01T00:00:01Z\tstrandline tier recover --topic shop\n")
	require.Contains(t, out.String(), "(hidden from you)\t1970-01-01T00:00:02Z\t-\n")
	require.Contains(t, out.String(), "deleting what is left of 1 deleted topic: id3\n")
}

func TestAPlanAdvisesAcceptLossOnlyAfterPuttingObjectsBack(t *testing.T) {
	plan := &recovery.Plan{TakesOverFrom: "old"}
	require.NotContains(t, nextStepsText(&client.Flags{}, recovery.Request{}, plan), "--accept-loss")
	plan.Lost = []recovery.Loss{{}}
	require.Regexp(t, "(?s)First put back.*To go on without it.*--accept-loss",
		nextStepsText(&client.Flags{}, recovery.Request{}, plan))
}

func TestAPlanPrintsItsFindingsByLevel(t *testing.T) {
	plan := &recovery.Plan{Warnings: []string{"a risk", "a fact", "never ruled out"}}
	printed := func() string {
		var out strings.Builder
		printLossesAndWarnings(&out, plan)
		return out.String()
	}
	for i, level := range []recovery.Level{recovery.Warning, recovery.Note, recovery.Detail} {
		f := recovery.PlanFinding{Level: level}
		f.Text = plan.Warnings[i]
		plan.Findings = append(plan.Findings, f)
	}
	require.Equal(t, "\nwarning: a risk\nnote: a fact\n", printed())
}

package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

func withMirror(facts *Facts, m mirror.Status) *Facts {
	m.Name = "old"
	facts.Mirrors = []mirror.Status{m}
	return facts
}

func mirrorOf(topics ...mirror.TopicStatus) mirror.Status { return mirror.Status{Topics: topics} }

func gappedTopic(name string, logStart cluster.Offset) mirror.TopicStatus {
	return mirror.TopicStatus{
		Name:         name,
		State:        mirror.TopicCaughtUp,
		OwnRetention: true,
		Partitions:   []mirror.PartitionLag{{LogStart: logStart}},
		Gaps:         mirror.Gaps{{First: 10, Last: 19, Offsets: 10}, {First: 30, Last: 39, Offsets: 10}},
	}
}

func TestEachFaultOfAMirrorHasItsFinding(t *testing.T) {
	inState := func(state mirror.TopicState, stalled float64) mirror.Status {
		return mirrorOf(mirror.TopicStatus{Name: "t", State: state, Reason: "why", StalledSeconds: stalled})
	}
	withProblem := func(p finding.Finding, blocked float64) mirror.Status {
		return mirror.Status{Problems: []finding.Finding{p}, BlockedSeconds: blocked}
	}
	unlisted := mirror.Finding(mirror.CodeSourceNotListed, "why")
	compacted := mirror.TopicFinding(mirror.CodeSourceCompacts, "t", "why")
	endless := mirror.TopicFinding(mirror.CodeCopyNeverEnds, "t", "why")
	for name, c := range map[string]struct {
		mirror mirror.Status
		want   string
	}{
		"caught up":       {inState(mirror.TopicCaughtUp, 1), ""},
		"under its rate":  {inState(mirror.TopicCopying, 900), ""},
		"deleted":         {inState(mirror.TopicDeleted, 900), ""},
		"kept for ever":   {withProblem(endless, 61), "warning mirror-needs-a-decision [] [t]"},
		"now compacted":   {withProblem(compacted, 61), "warning mirror-needs-a-decision [] [t]"},
		"created again":   {inState(mirror.TopicStopped, 0), "failure mirror-has-stopped [] [t]"},
		"detached":        {inState(mirror.TopicDetached, 0), "failure mirror-has-stopped [] [t]"},
		"a short wait":    {inState(mirror.TopicWaiting, 59), "warning mirror-is-incomplete [] [t]"},
		"a long wait":     {inState(mirror.TopicWaiting, 61), "failure mirror-cannot-copy [] [t]"},
		"briefly down":    {withProblem(unlisted, 59), "warning mirror-is-incomplete [] []"},
		"long down":       {withProblem(unlisted, 61), "failure mirror-cannot-copy [] []"},
		"a refused topic": {withProblem(mirror.TopicFinding("x", "t", "why"), 61), "failure mirror-cannot-copy [] [t]"},
		"only groups":     {withProblem(mirror.Finding("x", "why"), 61), "warning mirror-is-incomplete [] []"},
	} {
		facts := withMirror(sound(3), c.mirror)
		r := Examine(facts, nil)
		assert.Equal(t, c.want, summary(r), name)
		assert.Equal(t, c.want, summary(Report{Findings: ExamineMirrors(facts.Mirrors)}), name)
		for _, f := range r.Findings {
			assert.Regexp(t, "^Mirror old.*why$", f.Lines()[0], name)
		}
	}
}

func TestAMirrorFailsOnALoneBrokerToo(t *testing.T) {
	facts := withMirror(sound(1), mirrorOf(mirror.TopicStatus{Name: "t", State: mirror.TopicStopped}))
	facts.Nodes[0].Config, facts.Topics = &config.Layers{}, nil
	r := Examine(facts, nil)
	require.True(t, r.Local)
	require.Equal(t, []string{"mirror-has-stopped"}, r.Failures())
	require.NotContains(t, r.Headline(), "no risk counts")
}

func TestEachGapIsNamedUntilRetentionHasPassedIt(t *testing.T) {
	lines := func(topics ...mirror.TopicStatus) (all []string) {
		for _, f := range Examine(withMirror(sound(3), mirrorOf(topics...)), nil).Findings {
			require.Equal(t, Warning, f.Level)
			all = append(all, f.Lines()...)
		}
		return all
	}
	require.Equal(t, []string{"Topic t lacks the offsets 10 to 19 of partition 0, 30 to 39 of partition 0"},
		lines(gappedTopic("t", 19)))
	require.Equal(t, []string{"Topic t lacks the offsets 30 to 39 of partition 0"}, lines(gappedTopic("t", 20)))
	require.Empty(t, lines(gappedTopic("t", 40)))
	var many []mirror.TopicStatus
	for i := range 10 {
		many = append(many, gappedTopic(fmt.Sprint("t", i), 0))
	}
	require.Len(t, lines(many...), 10)
}

func TestOneTopicOfAMirrorCanBeAccepted(t *testing.T) {
	m := mirrorOf(mirror.TopicStatus{Name: "a", State: mirror.TopicWaiting, StalledSeconds: 61})
	m.Problems, m.BlockedSeconds = []finding.Finding{mirror.TopicFinding("x", "b", "why")}, 61
	facts := withMirror(sound(3), m)
	a, b := Acceptance{codeMirrorCannotCopy, "a"}, Acceptance{codeMirrorCannotCopy, "b"}
	require.Equal(t, "failure mirror-cannot-copy [] [b]", summary(Examine(facts, []Acceptance{a})))
	require.Empty(t, Examine(facts, []Acceptance{a, b}).Findings)
}

func TestUnreadMirrorsAreUnchecked(t *testing.T) {
	facts := sound(3)
	facts.MirrorsError = "no answer"
	require.Equal(t, "[mirrors: no answer]", fmt.Sprint(Examine(facts, nil).Unchecked))
}

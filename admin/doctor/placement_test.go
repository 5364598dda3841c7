package doctor

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/metadata/config"
)

func cordoned(nodes ...int) change {
	return func(f *Facts) {
		for _, id := range nodes {
			f.Status.Nodes[id-1].Cordoned = true
		}
	}
}

// grown has six brokers and three voters. The last broker has no replicas, and the others have as many as given.
func grown(replicas int) change {
	return func(f *Facts) {
		*f = *sound(6)
		for i := range f.Status.Nodes {
			n := &f.Status.Nodes[i]
			n.State, n.Voter = report.Active, i < 3
			if i < 5 {
				n.Replicas = replicas
			}
		}
	}
}

func TestCordonsAndEmptyBrokers(t *testing.T) {
	const empty = "warning broker-has-no-replicas [6] []"
	many := grown(manyReplicas)
	drained := func(id int) change { return func(f *Facts) { f.Status.Nodes[id-1].Drain = report.Drained } }
	for name, c := range map[string]struct {
		changes []change
		want    string
	}{
		"one of three":            {[]change{cordoned(3)}, "warning cordon-stops-new-topics [3] []"},
		"all of three":            {[]change{cordoned(1, 2, 3)}, "warning cordon-stops-new-topics [1 2 3] []"},
		"three are left":          {[]change{grown(0), cordoned(4, 5, 6)}, ""},
		"a drain takes the spare": {[]change{grown(0), cordoned(3, 4, 5, 6), drained(4)}, "warning cordon-stops-new-topics [3 5 6] []"},
		"a higher default": {
			[]change{grown(0), on(ids{1, 2, 3, 4, 5, 6}, "default.replication.factor=6"), cordoned(6)},
			"warning cordon-stops-new-topics [6] []",
		},
		"a new broker":           {[]change{many}, empty},
		"a young cluster":        {[]change{grown(manyReplicas - 1)}, ""},
		"a cordoned broker":      {[]change{many, cordoned(6)}, ""},
		"a drained broker":       {[]change{many, drained(6)}, ""},
		"a stopped broker":       {[]change{many, func(f *Facts) { f.Status.Nodes[5].State = report.Fenced }}, ""},
		"a controller":           {[]change{many, func(f *Facts) { f.Nodes[5].Broker = false }}, ""},
		"a rebalance":            {[]change{many, func(f *Facts) { f.Status.Moves = &report.MoveProgress{} }}, ""},
		"a reassignment by hand": {[]change{many, func(f *Facts) { f.Status.Moving = 1 }}, ""},
	} {
		facts := sound(3)
		for _, change := range c.changes {
			change(facts)
		}
		assert.Equal(t, c.want, summary(Examine(facts, nil)), name)
	}
}

func TestTheRemedyForACordonFitsItsSource(t *testing.T) {
	facts := sound(3)
	cordoned(2, 3)(facts)
	second(config.CordonKey + "=*")(facts)
	require.Regexp(t, "config set cordoned.log.dirs= --node 2`.*config unset cordoned.log.dirs --node 3`",
		Examine(facts, nil).Findings[0].Remedy)
}

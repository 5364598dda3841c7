package recovery

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/tiering/backup"
)

func TestAnUndoWarnsOnlyOfWhatApplies(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	w.create("t", 1, nil)
	w.delete("t", true)
	plan := func(groups ...backup.Group) *planner {
		v := w.ownSurvey(
			&backup.Offsets{Deleted: []backup.DeletedOffsets{{Topic: backup.TopicID(idOf("t")), Groups: groups}}},
		)
		v.partition(firstPartition("t")).End = 800
		v.deleted = []catalog.DeletedTopic{{Topic: idOf("t"), Name: "t", Partitions: 1, DeletedMs: 5}}
		return w.planFrom(v, idOf("t").String())
	}
	levels := func(p *planner) map[finding.Code]Level {
		all := map[finding.Code]Level{}
		for _, f := range p.plan.Findings {
			all[f.Code] = f.Level
		}
		return all
	}
	require.Equal(t, map[finding.Code]Level{
		"only-uploaded-records-return": Detail,
		"group-offsets-cannot-return":  Detail,
		"consumers-need-a-restart":     Detail,
	}, levels(plan()))

	w.create(cluster.OffsetsTopic, 1, nil)
	require.Equal(t, Note, levels(plan())["group-offsets-cannot-return"])
	require.Equal(t, map[finding.Code]Level{
		"only-uploaded-records-return": Detail,
		"group-offsets-return":         Note,
		"other-groups-need-a-reset":    Detail,
		"saved-offsets":                Detail,
		"consumers-need-a-restart":     Detail,
	}, levels(plan(savedAt("at the end", "t", 800))))

	p := plan(savedAt("at the end", "t", 800), savedAt("further", "t", 801))
	require.Equal(t, Warning, levels(p)["groups-have-read-lost-records"])
	require.Contains(t, p.warning("groups-have-read-lost-records"), ": further. Stop their consumers before the recovery")
	require.Equal(t, Warning, levels(p)["saved-offsets"])

	namesake := idOf("namesake")
	w.do(command.TopicCreated{ID: namesake, Name: "t", Partitions: 1, TieredByDefault: true},
		command.PartitionsAdded{Topic: namesake, Total: 1, Partitions: []command.NewPartition{newPartition(1)}})
	w.delete("t", false)
	require.Equal(t, Warning, levels(plan())["consumers-need-a-restart"])
	require.NotContains(t, plan().warning("consumers-need-a-restart"), "saved offsets")

	p = plan(savedAt("my group", "t", 600))
	require.Contains(t, p.warning("consumers-need-a-restart"), "its saved offsets again")
	require.Equal(t, Warning, levels(p)["saved-offsets"])
	require.Contains(t, p.warning("saved-offsets"),
		"`printf '%s\\n' t,0,600` into `strandline group reset-offsets 'my group' --from-file - --execute`")

	var many []backup.Group
	for i := range namesPerWarningMax + 2 {
		many = append(many, savedAt(fmt.Sprint("g", i), "t", 600))
	}
	p = plan(many...)
	require.Contains(t, p.warning("more-saved-offsets"), "2 more groups")
	require.Equal(t, Detail, levels(p)["saved-offsets"], "the last are only in JSON")
}

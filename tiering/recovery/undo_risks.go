package recovery

import (
	"cmp"

	"strandline/internal/cluster"
)

// reportRisksOfUndo says how consumers can skip records of a topic whose deletion is undone. Only a risk for which
// there is evidence is a warning. pastEnd lists the groups whose saved offsets lie beyond the records that return.
func (p *planner) reportRisksOfUndo(t *foundTopic, groupsReturn bool, pastEnd []string) {
	if !p.isUndeleted(t) {
		return
	}
	if len(pastEnd) > 0 {
		p.warn(newFinding("groups-have-read-lost-records", t.Name),
			"these groups have read records of %[1]s that do not return: %[2]s. Stop their consumers before the recovery, "+
				"or they skip as many new records. If it is too late, stop them now, and reset each partition to its remote end with "+
				"`strandline group reset-offsets GROUP --topic %[1]s:PARTITION --to OFFSET --execute`",
			t.Name, listNames(pastEnd))
	}

	// Nothing records which groups had offsets that were not saved.
	unsaved := Detail
	if _, hasGroups := p.img.Topic(cluster.OffsetsTopic); hasGroups || p.inherits {
		unsaved = Note
	}
	const reset = "stop its consumers, and after the recovery run " +
		"`strandline group reset-offsets GROUP --topic %[1]s --to earliest --execute`"
	if groupsReturn {
		p.report(
			Detail,
			newFinding("other-groups-need-a-reset", t.Name),
			"if any other group has read %[1]s, "+reset,
			t.Name,
		)
	} else {
		p.report(unsaved, newFinding("group-offsets-cannot-return", t.Name),
			"the store has no group's offsets in %[1]s. If a group has read it, "+reset, t.Name)
	}

	// The cluster does not remember a deleted topic that was not tiered, so there may always have been another.
	namesake := Detail
	if p.hadLaterNamesake(t) {
		namesake = Warning
	}
	p.report(namesake, newFinding("consumers-need-a-restart", t.Name),
		"stop the consumers that have read another topic named %[1]s before the recovery, or they commit their position "+
			"in that topic to this one. If it is too late, stop them now, and run "+
			"`strandline group reset-offsets GROUP --topic %[1]s --to earliest --execute`", t.Name)
}

// hadLaterNamesake reports whether another topic is known to have had t's name since t was deleted.
func (p *planner) hadLaterNamesake(t *foundTopic) bool {
	deletedMs := cmp.Or(t.settingsDeletedMs, t.deletedMs)
	for id, other := range p.img.DeletedTopics() {
		if id != t.ID && other.Name == t.Name && other.DeletedMs >= deletedMs {
			return true
		}
	}
	return false
}

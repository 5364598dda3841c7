package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/internal/textfile"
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
				"or they skip as many new records. If it is too late, stop them now, and give them their saved offsets again, as follows",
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
	saved := p.savedOffsetRows(t)
	remedy := "run"
	if len(saved) > 0 {
		remedy = "give each group its saved offsets again, as follows. For any other group, run"
	}
	p.report(namesake, newFinding("consumers-need-a-restart", t.Name),
		"stop the consumers that have read another topic named %[1]s before the recovery, or they commit their position "+
			"in that topic to this one. If it is too late, stop them now, and %[2]s "+
			"`strandline group reset-offsets GROUP --topic %[1]s --to earliest --execute`", t.Name, remedy)

	level := namesake
	if len(pastEnd) > 0 {
		level = Warning
	}
	p.reportSavedOffsets(t, level, saved)
}

// reportSavedOffsets gives the commands that return groups to their saved offsets. They hold the offsets themselves,
// because the group's next commit replaces them, and the plan cannot be made again after the recovery.
func (p *planner) reportSavedOffsets(t *foundTopic, level Level, saved map[string][]string) {
	for i, id := range slices.Sorted(maps.Keys(saved)) {
		if i == namesPerWarningMax && level != Detail {
			p.report(level, newFinding("more-saved-offsets", t.Name),
				"-o json has the saved offsets of %d more groups in %s", len(saved)-i, t.Name)
			level = Detail
		}
		p.report(
			level,
			newFinding("saved-offsets", t.Name),
			"for the saved offsets of %s, pipe `printf '%%s\\n' %s` into `strandline group reset-offsets %s --from-file - --execute`",
			textfile.QuoteName(id),
			strings.Join(saved[id], " "),
			textfile.ShellQuote(id),
		)
	}
}

// savedOffsetRows returns a row of TOPIC,PARTITION,OFFSET for each of t's partitions, by group. Where a group has no
// saved offset, the row has the log's start, because its consumers may commit there too.
func (p *planner) savedOffsetRows(t *foundTopic) map[string][]string {
	rows := map[string][]string{}
	for id, commits := range p.offsets {
		saved := map[int32]cluster.Offset{}
		for _, c := range commits {
			if c.TopicID == t.ID {
				saved[c.Partition] = c.Offset
			}
		}
		if len(saved) == 0 {
			continue
		}
		for partition := range t.Partitions {
			start := p.partition(cluster.TopicPartition{Topic: t.ID, Partition: partition}).Start
			rows[id] = append(rows[id], fmt.Sprintf("%s,%d,%d", t.Name, partition, max(saved[partition], start)))
		}
	}
	return rows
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

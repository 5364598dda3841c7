package status

import (
	"fmt"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// damageFindingsMax bounds the damaged replicas that one node describes.
const damageFindingsMax = 5

// damageFindings describes the first damaged replicas, each with its remedy.
func damageFindings(damaged []replicas.DamageReport) (all []finding.Finding) {
	for _, d := range damaged[:min(len(damaged), damageFindingsMax)] {
		text := fmt.Sprintf("%s-%d: %v", d.Topic, d.Partition, d.Damage[0])
		if len(d.Damage) > 1 {
			text += fmt.Sprintf(", and others up to %d", d.Damage[len(d.Damage)-1].To-1)
		}
		all = append(all, finding.Finding{
			Code:   report.CodeSegmentDamaged,
			Topics: []string{d.Topic},
			Text:   text + ". " + damageRemedy(d),
		})
	}
	return all
}

func damageRemedy(d replicas.DamageReport) string {
	if d.Obstacle == nil {
		return "Wait while they are copied from another replica"
	}
	text := fmt.Sprintf("They cannot be copied, because %v. ", d.Obstacle)
	if slices.ContainsFunc(d.Damage, func(damage partition.Damage) bool { return damage.Unreadable }) {
		text += "The disk gave a read error, which can pass, so restart this broker first: it then reads them again. " +
			"Go on only if they are still damaged after that. "
	}
	text += "If no replica has them, restore the segment file and restart"
	if cluster.IsInternalTopic(d.Topic) {
		return text + ", or see \"Damaged files\" in docs/disks.md"
	}
	text += fmt.Sprintf(". Or give up records. A trim deletes all up to offset %d: %s, with %d in the tier. ",
		d.TrimBefore-1, output.Pluralize(d.Costs.Trim, "offset"), d.Costs.TrimInTier)
	text += soundRecordsInTrim(d)
	text += fmt.Sprintf("Moving %s away loses %s",
		output.Pluralize(int64(len(d.Costs.Files)), "damaged segment"), output.Pluralize(d.Costs.Removal, "offset"))
	switch {
	case !d.Sole:
		return text + ", but is safe only for a partition with one replica. " +
			"A sound replica loses nothing: start its broker, list it first with topic reassign, and restart the leader. " +
			"Only if no replica is sound, " + trimSteps(d)
	case d.Costs.DecidesOthers:
		text += ", but can bring back deleted or aborted records"
	case d.Costs.Removal < d.Costs.Trim:
		return text + ". So stop this broker, run `" + moveCommand(d.Costs.Files) + "` on its machine, and start it again"
	}
	return text + ". So " + trimSteps(d)
}

// soundRecordsInTrim names the records after the damage that the trim deletes too, or returns "".
func soundRecordsInTrim(d replicas.DamageReport) string {
	if len(d.Damage) == 0 {
		return ""
	}
	end := d.Damage[len(d.Damage)-1].To
	if end >= d.TrimBefore {
		return ""
	}
	return fmt.Sprintf("Offsets %d to %d are readable, so copy them elsewhere first: "+
		"uploads and compaction need the whole segment gone. ", end, d.TrimBefore-1)
}

// moveCommand renames files within their folder, which also works if they are unreadable.
func moveCommand(files []string) string {
	var commands []string
	for _, file := range files {
		commands = append(commands, "mv "+output.ShellQuote(file)+" "+output.ShellQuote(file+".bad"))
	}
	return strings.Join(commands, " && ")
}

func trimSteps(d replicas.DamageReport) (text string) {
	if !d.Deletes {
		text = "set cleanup.policy=compact,delete, retention.ms=-1 and retention.bytes=-1 in one command, and "
	}
	return text + fmt.Sprintf("run `strandline topic trim %s --partition %d --before %d --execute`",
		d.Topic, d.Partition, d.TrimBefore)
}

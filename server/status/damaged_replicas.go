package status

import (
	"errors"
	"fmt"
	"path/filepath"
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

// damageRemedy names a loss only if no other replica is expected to heal the damage, and then the smallest one.
func damageRemedy(d replicas.DamageReport) string {
	if d.Obstacle == nil {
		return "Wait while they are copied from another replica"
	}
	text := fmt.Sprintf("They cannot be copied, because %v. ", d.Obstacle)
	if slices.ContainsFunc(d.Damage, func(damage partition.Damage) bool { return damage.Unreadable }) {
		text += "The disk gave a read error, which can pass, so restart this broker first: it then reads them again. " +
			"Go on only if they are still damaged after that. "
	}
	if steps := stepsToAnotherCopy(d); steps != "" {
		return text + steps
	}
	if d.Costs.BackedUp && len(d.Others.InSync) > 0 {
		return text + "Give up no records. A sound replica keeps the whole log: " + promotionSteps +
			". If no replica is sound, the store has a copy, from which the log grows back: " +
			"run `strandline tier verify`, and make this the only replica with " + soleReplicaSteps(d) +
			". Once the status is healthy, add the other replicas back"
	}
	text += "If no replica has them, restore the segment file and restart"
	if cluster.IsInternalTopic(d.Topic) {
		return text + ", or see \"Damaged files\" in docs/disks.md"
	}
	text += fmt.Sprintf(". Or give up records. A trim deletes all up to offset %d: %s, with %d in the tier. ",
		d.TrimBefore-1, output.Pluralize(d.Costs.Trim, "offset"), d.Costs.TrimInTier)
	cost, steps := soundRecordsInTrim(d), trimSteps(d)
	if d.Costs.HasTxns {
		cost += "The segment cannot be repaired, because the damage may hide the outcome of a transaction. "
	} else if d.Costs.Salvage < d.Costs.Trim {
		cost, steps = salvageCost(d.Costs), salvageSteps(d)
	}
	if len(d.Others.InSync) == 0 {
		return text + cost + "So " + steps
	}
	return text + cost + "A sound replica loses nothing: " + promotionSteps + ". Only if no replica is sound, " + steps
}

const promotionSteps = "list it first with topic reassign, and restart the leader"

// stepsToAnotherCopy returns the remedy while another replica may still supply the records, or "".
func stepsToAnotherCopy(d replicas.DamageReport) string {
	switch others := d.Others; {
	case d.Follows:
		return "Give up no records for this replica, which heals from the leader. " +
			"If the leader's replica is damaged too, follow the advice for that one"
	case len(others.InSync) > 0 && !errors.Is(d.Obstacle, replicas.ErrCopyUnconfirmed):
		return "Give up no records: another replica is in sync, and they are copied once that cause is mended"
	case len(others.CatchingUp) > 0:
		return fmt.Sprintf(
			"Give up no records: broker %d has copied them earlier, and heals this replica once it is in sync",
			others.CatchingUp[0],
		)
	case len(others.Silent) > 0:
		kept := slices.Concat([]cluster.BrokerID{d.Broker}, others.InSync)
		return fmt.Sprintf("The replica on broker %s does not fetch, and may have them. A sound replica loses nothing: "+
			"start its broker, %s. Only if that copy is gone for good, run `%s`, and read this status again",
			output.IDList(others.Silent), promotionSteps, reassignCommand(d, "--replicas "+output.IDList(kept)))
	}
	return ""
}

func reassignCommand(d replicas.DamageReport, flags string) string {
	return fmt.Sprintf("strandline topic reassign %s --partition %d %s", d.Topic, d.Partition, flags)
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

func salvageCost(costs partition.DamageCosts) string {
	text := "A salvage loses only " + output.Pluralize(costs.Salvage, "offset")
	if costs.Compacted {
		text += ", whose keys fall back to older values or to none, so deleted keys can return"
	}
	return text + ". "
}

// salvageSteps first makes the replica the only one. Otherwise the broker's start would undo the salvage.
func salvageSteps(d replicas.DamageReport) string {
	var commands []string
	for _, file := range d.Costs.Files {
		if absolute, err := filepath.Abs(file); err == nil {
			file = absolute
		}
		commands = append(commands, "strandline segment salvage "+output.ShellQuote(file)+" --execute")
	}
	salvage := "stop this broker, run `" + strings.Join(
		commands,
		" && ",
	) + "` on its machine as its user, and start it again"
	switch {
	case d.OnlyOriginal:
		return fmt.Sprintf("cancel the move, which cannot finish, with %s. Then %s. After that, repeat the move",
			afterStoppingMoves(d, reassignCommand(d, "--cancel")), salvage)
	case len(d.Others.InSync)+len(d.Others.Lacking) > 0:
		return fmt.Sprintf("make this the only replica with %s. Then %s. After that, add the other replicas back",
			soleReplicaSteps(d), salvage)
	}
	return salvage
}

func soleReplicaSteps(d replicas.DamageReport) string {
	return afterStoppingMoves(d, reassignCommand(d, fmt.Sprint("--replicas ", d.Broker)))
}

// afterStoppingMoves puts the commands before last that keep the controller from adding a replica again.
func afterStoppingMoves(d replicas.DamageReport, last string) string {
	var commands []string
	if d.Drained {
		commands = append(commands, fmt.Sprintf("strandline cluster drain %d --cancel", d.Broker))
	}
	if d.Rebalancing {
		commands = append(commands, "strandline cluster rebalance --cancel")
	}
	return "`" + strings.Join(append(commands, last), "` and `") + "`"
}

func trimSteps(d replicas.DamageReport) (text string) {
	if !d.Deletes {
		text = "set cleanup.policy=compact,delete, retention.ms=-1 and retention.bytes=-1 in one command, and "
	}
	return text + fmt.Sprintf("run `strandline topic trim %s --partition %d --before %d --execute`",
		d.Topic, d.Partition, d.TrimBefore)
}

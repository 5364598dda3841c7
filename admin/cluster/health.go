package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// HealthProblem is a fault of the cluster, or another reason why no node should be stopped now.
type HealthProblem struct {
	Cause   string
	Remedy  string // whole sentences, with commands in backquotes
	Planned bool   // nothing has failed: replicas are moving
	Severe  bool   // some requests of clients fail
	// PassesCheck says that `cluster status --check` ignores the problem.
	PassesCheck bool
	// Code is set if a status could also show the problem below its headlines. For a problem that has the whole text of a
	// Note, Code and Nodes are those of the note.
	Code  finding.Code
	Nodes []cluster.BrokerID
}

// Codes of the problems that have rows of their own in a status.
const (
	CodeMissingVoters finding.Code = "voters-are-missing"
	CodeBadObjects    finding.Code = "objects-are-bad"
)

// HasHeadline reports whether one of the headlines has the code.
func HasHeadline(headlines []*HealthProblem, code finding.Code) bool {
	return slices.ContainsFunc(headlines, func(h *HealthProblem) bool { return h.Code == code })
}

// Verdict returns the words that go before the cause.
func (h *HealthProblem) Verdict() string {
	switch {
	case h.Planned:
		return "Moving replicas"
	case h.PassesCheck:
		return "Needs attention"
	}
	return "Not healthy"
}

// Headlines returns what a status begins with, the worst first. verdict is from FirstProblem or CheckHealth, and may be
// nil. A failing object store always has a headline, because it can be the cause of the other one.
func Headlines(s *report.Cluster, verdict *HealthProblem) []*HealthProblem {
	all := []*HealthProblem{storeProblem(s), cmp.Or(verdict, advisoryProblem(s))}
	if verdict != nil && verdict.Severe {
		slices.Reverse(all)
	}
	return slices.DeleteFunc(all, func(h *HealthProblem) bool { return h == nil })
}

// FirstProblem returns the worst problem that fails `cluster status --check`, or nil. A cause comes before its effects.
// It ignores the Note field of active nodes, which may be transient.
func FirstProblem(s *report.Cluster) *HealthProblem {
	lost := cmp.Or(stoppedByErrorProblem(s), stateProblem(s, report.Hung, report.Fenced, report.Unreachable))
	if s.Offline+s.UnderReplicated > 0 {
		lost = cmp.Or(lost, offlineDirProblem(s), findingProblem(s, HealthProblem{Code: report.CodeDirectoryUnlisted}))
	}
	lost = cmp.Or(lost, strandedReplicasProblem(s), stateProblem(s, report.Stopping, report.Starting))
	refusal := cmp.Or(fullDiskProblem(s), recoveryProblem(s))
	if s.Offline > 0 { // such partitions serve no reads either
		refusal = cmp.Or(electionProblem(s), recoveryProblem(s), lost, refusal)
	}
	worst := cmp.Or(
		quorumProblem(s), refusal, lost,
		unopenedProblem(s), linkProblem(s), stateProblem(s, report.Sidelined), voterProblem(s),
		openingProblem(s), unavailableProblem(s),
		hangingTxnProblem(s), damagedReplicaProblem(s), DamagedObjectsProblem(s),
		laggingProblem(s), attachmentProblem(s), bundleDeletionProblem(s), idleNodeProblem(s), moveProblem(s),
	)
	if worst != nil && s.UnderMinISR > 0 {
		worst.Severe = true
	}
	return worst
}

// CheckHealth is FirstProblem with the remedy for offline partitions. command turns arguments into a command line.
func CheckHealth(s *report.Cluster, command func(args string) string) *HealthProblem {
	t := FirstProblem(s)
	offline := slices.DeleteFunc(slices.Clone(s.Partitions), func(p report.Partition) bool {
		return !p.Offline() || p.Recovering
	})
	if t == nil || len(offline) == 0 {
		return t
	}
	if wait := WaitAdvice(s, offline); wait != "" {
		t.Remedy = strings.TrimSpace(t.Remedy + " " + wait)
		return t
	}
	t.Remedy = strings.TrimSpace(t.Remedy + " " + OfflineRemedy(offline))
	if args := ElectCommandArgs(offline); args != "" {
		t.Remedy += fmt.Sprintf(" If none will, `%s` elects the longest survivor, and records beyond its end are lost.",
			command(args))
	}
	return t
}

// OfflineRemedy says what the offline partitions wait for.
func OfflineRemedy(offline []report.Partition) string {
	const remedy = "An offline partition recovers by itself when a replica that was in sync returns with its disk."
	for _, p := range offline {
		for _, c := range p.Copies {
			if c.Error == "" && slices.Contains(p.Adding, c.Broker) && !p.Electing {
				return fmt.Sprintf("The copy of %s-%d on broker %d belongs to an unfinished move and may lack most records, "+
					"so it is not elected automatically. %s", p.Topic, p.Partition, c.Broker, remedy)
			}
		}
	}
	return remedy
}

// WaitAdvice returns advice to wait for a comparison of logs or for starting brokers with replicas of offline
// partitions, or to repair the source of a move. Otherwise it returns "". An unclean election meanwhile could lose
// records needlessly.
func WaitAdvice(s *report.Cluster, offline []report.Partition) string {
	if slices.ContainsFunc(offline, func(p report.Partition) bool { return p.Electing }) {
		return "The controller is comparing logs to elect leaders. Check again in a few seconds."
	}
	var starting []cluster.BrokerID
	for _, n := range s.Nodes {
		if n.State == report.Starting &&
			slices.ContainsFunc(offline, func(p report.Partition) bool { return slices.Contains(p.Replicas, n.ID) }) {
			starting = append(starting, n.ID)
		}
	}
	if len(starting) == 0 {
		return unfinishedCopyAdvice(s, offline)
	}
	return fmt.Sprintf("Brokers with replicas of offline partitions are starting: %s. Check again when they are ready.",
		output.IDList(starting))
}

// UrgencyRank ranks a partition that needs attention. The most urgent has the lowest rank.
func UrgencyRank(p report.Partition) (rank int) {
	if !p.Offline() {
		rank += 4
	}
	if !p.UnderMinISR {
		rank += 2
	}
	if cluster.IsInternalTopic(p.Topic) {
		rank++
	}
	return rank
}

// PartitionState says why a partition needs attention.
func PartitionState(p report.Partition) string {
	var states []string
	switch {
	case p.Attaching:
		states = append(states, "offline until the attachment ends")
	case p.Recovering:
		states = append(states, "offline until the recovery ends")
	case p.Offline():
		states = append(states, "offline")
	case p.UnderMinISR:
		states = append(states, fmt.Sprintf("below min ISR of %d, refuses acks=all", p.MinISR))
	case p.UnderReplicated:
		states = append(states, "under-replicated")
	}
	if len(p.Throttled) > 0 {
		states = append(states, "a throttle slows "+output.NodesText(p.Throttled))
	}
	if p.Moving() {
		states = append(states,
			fmt.Sprintf("moving (adding %s, removing %s)", output.IDList(p.Adding), output.IDList(p.Removing)))
	}
	return strings.Join(states, "; ")
}

// ElectCommandArgs returns the `cluster elect` arguments for the offline partitions that have a
// surviving replica, or "".
func ElectCommandArgs(offline []report.Partition) (args string) {
	var without []cluster.BrokerID
	for _, p := range offline {
		best, unknown := p.Longest()
		switch {
		case best == nil:
			continue
		case args == "" && p.Topic[0] != '-':
			args = fmt.Sprintf("cluster elect %s --partition %d", p.Topic, p.Partition)
		default:
			args = "cluster elect --all"
		}
		for _, c := range unknown {
			without = append(without, c.Broker)
		}
	}
	slices.Sort(without)
	if len(without) > 0 {
		args += " --without " + output.IDList(slices.Compact(without))
	}
	return args
}

// unfinishedCopyAdvice returns advice if an election would prefer a move's unfinished copy to an original replica whose
// broker runs. A repair of the original usually loses much less.
func unfinishedCopyAdvice(s *report.Cluster, offline []report.Partition) string {
	running := nodesWhere(s, func(n report.Node) bool { return n.State == report.Active })
	for _, p := range offline {
		best, unknown := p.Longest()
		if best == nil || !slices.Contains(p.Adding, best.Broker) {
			continue
		}
		for _, c := range unknown {
			if slices.Contains(running, c.Broker) && !slices.Contains(p.Adding, c.Broker) {
				return fmt.Sprintf("The longest survivor of %s-%d is only the unfinished copy of a move, so follow the "+
					"remedy in the log of broker %d first. If its disk is lost, stop that broker and check again.",
					p.Topic, p.Partition, c.Broker)
			}
		}
	}
	return ""
}

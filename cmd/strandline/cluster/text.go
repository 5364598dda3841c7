package cluster

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/textfile"
)

// maxListedPartitions limits how many degraded or moving partitions the text output lists. Offline partitions are all
// listed.
const maxListedPartitions = 20

// maxListedInternalPartitions limits how many degraded but writable partitions of internal topics are listed, because
// one stopped broker would otherwise produce dozens of similar rows.
const maxListedInternalPartitions = 3

func printCluster(c *client.Flags, out io.Writer, s *report.Cluster) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	headlines := ops.Headlines(s, ops.FirstProblem(s))
	printHeadlines(w, s, headlines)
	fmt.Fprintf(w, "cluster\t%s\n", s.ClusterID)
	if s.Quorum {
		fmt.Fprintf(w, "controller\t%d\nquorum\t%s\n", s.Controller, ops.VoterReachabilityText(s))
	} else {
		fmt.Fprintf(w, "controller\tnone\nquorum\t%s\n\tLeaders and replicas below are as node %d last knew them.\n",
			noQuorumText(s), s.ReportedBy)
	}
	if len(s.MissingVoters) > 0 && !ops.HasHeadline(headlines, ops.CodeMissingVoters) {
		fmt.Fprintf(w, "\t%s\n", ops.MissingVotersText(s))
	}
	fmt.Fprintf(w, "partitions\t%d under-replicated, %d below min ISR, %d offline, %d moving\n",
		s.UnderReplicated, s.UnderMinISR, s.Offline, s.Moving)
	if s.NeedAllReplicas != nil {
		fmt.Fprintf(w, "restarts\t%s\n\t%s\n", ops.NeedAllReplicasText(s.NeedAllReplicas), ops.NeedAllReplicasRemedy)
	}
	if s.Moves != nil {
		fmt.Fprintf(w, "moves\t%s\n", ops.MoveProgressText(s.Moves))
	}
	for _, text := range ops.BalanceTexts(s) {
		fmt.Fprintf(w, "balance\t%s\n", text)
	}
	if t := ops.DamagedObjectsProblem(s); t != nil && !ops.HasHeadline(headlines, t.Code) {
		fmt.Fprintf(w, "tier\t%s\n\t%s\n", t.Cause, t.Remedy)
	}
	for _, m := range s.Mirrors {
		state := fmt.Sprint(m.Stopped, " stopped")
		if m.Detached {
			state = "no longer copied"
		}
		fmt.Fprintf(w, "mirror\t%s: %s, %s; see `strandline mirror status`\n",
			m.Name, output.Pluralize(int64(m.Topics), "read-only topic"), state)
	}
	printNodes(w, s, headlines)
	var offline, led []report.Partition
	var recovering, attaching int64
	for _, p := range s.Partitions {
		switch {
		case p.Attaching:
			attaching++
		case p.Recovering:
			recovering++
		case p.Offline():
			offline = append(offline, p)
		default:
			led = append(led, p)
		}
	}
	printDegraded(w, led)
	if attaching > 0 {
		fmt.Fprintf(
			w,
			"\nAn unfinished attachment keeps %s offline. To follow or continue it, repeat its `strandline tier attach --execute`.\n",
			output.Pluralize(attaching, "partition"),
		)
	}
	if recovering > 0 {
		fmt.Fprintf(w, "\nAn unfinished recovery keeps %s offline. To follow or continue it, run:\n  %s\n",
			output.Pluralize(recovering, "partition"), c.Command("tier recover --execute"))
	}
	if len(offline) > 0 {
		printSurvivingReplicas(w, offline)
		fmt.Fprintln(w, "\n"+ops.OfflineRemedy(offline))
		if wait := ops.WaitAdvice(s, offline); wait != "" {
			fmt.Fprintln(w, wait)
		} else if args := ops.ElectCommandArgs(offline); args != "" {
			fmt.Fprintf(
				w,
				"If none will, elect the longest survivor. Later records are then lost, unless the tier has them:\n  %s\n",
				c.Command(args),
			)
		}
	}
	return w.Flush()
}

func printHeadlines(w io.Writer, s *report.Cluster, headlines []*ops.HealthProblem) {
	switch {
	case len(headlines) > 0:
	case len(ops.CollectNodeProblems(s.Nodes))+len(s.HoldsToPrint()) > 0:
		fmt.Fprintln(w, "health\tHealthy, apart from the notes below the nodes.")
	default:
		fmt.Fprintln(w, "health\tHealthy.")
	}
	label := "health"
	for i, h := range headlines {
		fmt.Fprintf(w, "%s\t%s: %s.\n", label, h.Verdict(), h.Cause)
		label = ""
		inQuorumRow := i == 0 && !s.Quorum
		if h.Remedy != "" && !inQuorumRow {
			fmt.Fprintf(w, "\t%s\n", h.Remedy)
		}
	}
}

// drainOrCordonNote returns a line that explains why n receives no new replicas, or "" if it is not drained or
// cordoned.
func drainOrCordonNote(n report.Node) string {
	switch {
	case n.StaysAsController(): // its finding has the next step
	case n.Drain == report.Drained && n.ForgetWarning() != "":
		return fmt.Sprintf("node %d: drained; its machine may go. %s\n", n.ID, n.ForgetWarning())
	case n.Drain == report.Drained:
		return fmt.Sprintf("node %d: drained; its machine may go, and `strandline cluster forget %[1]d` then removes it\n",
			n.ID)
	case n.Drain == report.Draining:
		return fmt.Sprintf("node %d: draining; it gets no new replicas\n", n.ID)
	case n.Cordoned:
		return fmt.Sprintf("node %d: cordoned by cordoned.log.dirs; it gets no new replicas\n", n.ID)
	}
	return ""
}

func noQuorumText(s *report.Cluster) string {
	return fmt.Sprintf("no quorum: node %d %s", s.ReportedBy, ops.WhyNoQuorum(s))
}

func printNodes(w io.Writer, s *report.Cluster, headlines []*ops.HealthProblem) {
	notes := ""
	fmt.Fprintln(w, "\nnode\troles\tquorum\tstate\track\thost\treplicas\tleaders\tadmin\tversion\tuptime")
	for _, n := range s.Nodes {
		quorumRole := "observer"
		if n.Voter {
			quorumRole = "voter"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", n.ID, output.OrDash(strings.Join(n.Roles, ",")),
			quorumRole, n.State,
			output.OrDash(output.SafeName(n.Rack)), output.OrDash(n.Host), n.Replicas, n.Leaders, output.OrDash(n.Admin),
			output.OrDash(n.Version), ops.UptimeText(n))
		notes += drainOrCordonNote(n)
	}
	for _, note := range ops.CollectNodeProblems(s.Nodes).Below(headlines) {
		notes += note.String() + "\n"
	}
	for _, h := range s.HoldsToPrint() {
		notes += h.String() + "\n"
	}
	if notes != "" {
		fmt.Fprint(w, "\n", notes)
	}
}

// printDegraded lists partitions that have a leader, the most urgent first.
func printDegraded(w io.Writer, partitions []report.Partition) {
	if len(partitions) == 0 {
		return
	}
	slices.SortStableFunc(partitions, func(a, b report.Partition) int { return ops.UrgencyRank(a) - ops.UrgencyRank(b) })
	listed := min(len(partitions), maxListedPartitions)
	if i := slices.IndexFunc(partitions, func(p report.Partition) bool {
		return cluster.IsInternalTopic(p.Topic) && !p.UnderMinISR
	}); i >= 0 {
		listed = min(listed, i+maxListedInternalPartitions)
	}
	fmt.Fprintln(w, "\ntopic\tpartition\tleader\treplicas\tin sync\tstate")
	for _, p := range partitions[:listed] {
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%s\t%s\n", p.Topic, p.Partition, p.Leader, output.IDList(p.Replicas),
			output.IDList(p.ISR), ops.PartitionState(p))
	}
	if more := len(partitions) - listed; more > 0 {
		fmt.Fprintf(w, "%s; -o json lists all\n", textfile.AndMore(more))
	}
}

// printSurvivingReplicas lists each broker's replicas of the offline partitions.
func printSurvivingReplicas(w io.Writer, offline []report.Partition) {
	fmt.Fprintln(w, "\noffline partition\tbroker\tlast epoch\tend offset\tnote")
	said := map[[2]string]bool{}
	once := func(brokers, cause string) string {
		if cause != "" && said[[2]string{brokers, cause}] {
			return "as above"
		}
		said[[2]string{brokers, cause}] = true
		return cause
	}
	for _, p := range offline {
		name := fmt.Sprintf("%s-%d", p.Topic, p.Partition)
		best, _ := p.Longest()
		for _, c := range p.Copies {
			note := once(fmt.Sprint(c.Broker), output.SafeText(c.Error))
			if best != nil && best.Broker == c.Broker {
				note = "longest"
			}
			note = strings.TrimPrefix(note+lostSegmentNote(c.HoleAt), "; ")
			fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\n", name, c.Broker, output.IntUnlessNegative(int64(c.LastEpoch)),
				output.IntUnlessNegative(int64(c.EndOffset)), note)
		}
		ids := output.IDList(p.Replicas)
		if len(p.Copies) == 0 {
			fmt.Fprintf(w, "%s\t%s\t-\t-\t%s\n", name, ids, once(ids, "not registered; start a node under this id"))
		}
		if p.RemoteEndOffset > 0 {
			fmt.Fprintf(w, "%s\ttier\t-\t%d\tkept in any case\n", name, p.RemoteEndOffset)
		}
	}
}

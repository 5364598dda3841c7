package cluster

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/internal/textfile"
	"strandline/metadata/force"
)

// forcePlanNamesMax bounds each list of topics or partitions in the text of a plan.
const forcePlanNamesMax = 40

func forcePlanText(p *force.Plan) string {
	w := new(strings.Builder)
	becomes := "would become"
	if p.Executed {
		becomes = "is now"
	}
	fmt.Fprintf(w, "Node %d %s the only voter of cluster %s, in place of %s. Given up: %s.\n",
		p.Node, becomes, p.ClusterID, output.IDList(p.Voters), output.IDList(p.Without))
	known := time.UnixMilli(p.MetadataMs).UTC().Format(time.RFC3339)
	fmt.Fprintf(w, "Its metadata is from %s, and %s old (index %d).\n", known, units.Millis(p.AgeMs), p.MetadataIndex)
	fmt.Fprintln(w, "Later changes of topics, configs, users and ACLs are lost, so revoked rights return.")
	printForcedRetention(w, p.Topics)
	fmt.Fprintln(w)
	fmt.Fprintln(
		w,
		"Partitions that had no other replica, and keep only what is in the tier:",
		namesText(p.NoOtherReplica),
	)
	fmt.Fprintf(w, "Partitions whose remaining replicas were out of sync at %s, and may lack records: %s\n",
		known, namesText(p.NoneInSync))
	fmt.Fprintln(w, "If the cluster went on without this node after that time, any partition may lack records.")
	fmt.Fprintln(w, "Where a survivor still leads, a rejoining node sets its log aside, and `cluster status` names it.")
	fmt.Fprintln(w)
	fmt.Fprintln(w, "Retention and compaction pause until `tier resume`.")
	if p.UsesStore {
		fmt.Fprintln(
			w,
			"Each broker compares its metadata with the object store before it takes writes, so the store must be up.",
		)
	}
	fmt.Fprintln(w, "Keep the given-up machines off. If a majority of the old voters runs and cannot reach this node,")
	fmt.Fprintln(w, "both sides take writes, and both can delete objects.")
	fmt.Fprintln(w, "If those machines have an earlier release than this node, upgrade them before they start again.")
	fmt.Fprintln(w, "A node that joined after the time above was not asked. It will stop as diverged, and keep its logs.")
	fmt.Fprintln(w, "\nNext:")
	for n, step := range stepsAfterForce(p) {
		fmt.Fprintf(w, "%d. %s\n", n+1, strings.ReplaceAll(step, "\n", "\n   "))
	}
	return w.String()
}

func printForcedRetention(out io.Writer, topics []force.TopicRetention) {
	if len(topics) == 0 {
		return
	}
	limit := func(value int64, text func(int64) string) string {
		if value < 0 {
			return "unlimited"
		}
		return text(value)
	}
	yesNo := map[bool]string{true: "yes", false: "no"}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "\ntopic\tretention\tsize per partition\tcompacted\ttiered")
	for _, t := range topics[:min(len(topics), forcePlanNamesMax)] {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", t.Topic, limit(t.RetentionMs, units.Millis),
			limit(t.RetentionBytes, units.Bytes), yesNo[t.Compacted], yesNo[t.Tiered])
	}
	_ = w.Flush() // out is in memory
	if more := len(topics) - forcePlanNamesMax; more > 0 {
		fmt.Fprintf(out, "%s, whose retention is no shorter; -o json lists all\n", textfile.AndMore(more))
	}
}

func namesText(names []string) string {
	switch {
	case len(names) == 0:
		return "none"
	case len(names) > forcePlanNamesMax:
		return textfile.JoinFirst(names, forcePlanNamesMax) + "; -o json lists all"
	}
	return strings.Join(names, ", ")
}

// stepsAfterForce returns the operator's steps. A step's later lines are settings or commands, indented by two spaces.
func stepsAfterForce(p *force.Plan) (steps []string) {
	if !p.Executed {
		steps = append(steps, "Nothing was changed yet. Repeat this command with --execute.")
	}
	start := fmt.Sprintf("Start node %d. Nodes that are running need no restart.", p.Node)
	if len(p.Settings) > 0 {
		start += " It needs these settings, and for a new\nlistener the TLS and SASL settings that the controllers had:\n  " +
			strings.Join(
				p.Settings,
				"\n  ",
			)
	}
	replace := fmt.Sprintf(
		"Start replacements for %s, with the same ids and empty directories.",
		output.IDList(p.Without),
	)
	if p.VotersSetting != "" {
		replace += "\nKeep them off until their files have this line, or they could found another cluster:\n  " + p.VotersSetting
	}
	steps = append(steps, keepClientsAwayStep(p), start, replace)
	if len(p.GivenUpBrokers) > 0 {
		steps[len(steps)-1] += "\nIf one still has its logs, keep them: create the file rejoin in its metadata.log.dir, and start it now."
	}
	steps = append(steps, "Wait until every node that you have started is up:\n  strandline cluster status")
	if len(p.GivenUpBrokers) > 0 {
		steps = append(steps, "Elect the longest remaining replica of each offline partition:\n"+
			"  strandline cluster elect --all\n"+
			"That refuses while a given-up node is down. Only if its logs will not return, run:\n"+
			"  strandline cluster elect --all --without "+output.IDList(p.GivenUpBrokers))
	}
	if p.UsesStore {
		steps = append(steps, "Take over what only the object store knows, and read its warnings:\n"+
			"  strandline tier recover --execute")
	}
	steps = append(steps, "Let the clients in. Restart transactional and idempotent producers that use librdkafka,\n"+
		"because they can hang after the loss of their brokers.")
	steps = append(steps, "Check the topics' retention, the users and the ACLs. Then end the pause:\n"+
		"  strandline tier resume\n"+
		"  strandline cluster status --check")
	if p.VotesOnlyMeanwhile {
		steps = append(
			steps,
			fmt.Sprintf("Once the replacements vote, take this node's vote away, which causes an election. Then put the\n"+
				"old settings back, also in the replacements' files, and restart those nodes one at a time:\n"+
				"  strandline cluster remove-voter %d", p.Node),
		)
	}
	return steps
}

func keepClientsAwayStep(p *force.Plan) string {
	if p.UsesStore {
		return "Keep clients away until the recovery below has finished."
	}
	return "Keep clients away until every partition has a leader."
}

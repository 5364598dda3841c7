package doctor

import (
	"fmt"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// manyReplicas is the mean number of replicas on the other brokers from which an empty broker is worth a rebalance.
// With fewer, the next topics even it out.
const manyReplicas = 5

// checkCordons finds cordons that leave fewer brokers for new replicas than a new topic needs by default.
func (e *examination) checkCordons() {
	f := Finding{Code: codeCordonStopsTopics}
	var commands []string
	for _, n := range e.statusNodes() {
		if n.Cordoned && n.Drain == "" {
			f.Nodes = append(f.Nodes, n.ID)
			commands = append(commands, e.uncordonAdvice(n.ID))
		}
	}
	needed := 0
	for _, n := range e.nodesWithConfig() {
		needed = max(needed, e.futureTopics(n)[0].replicas)
	}
	open := len(e.brokersForNewReplicas())
	if open >= needed {
		return
	}
	f.Text = fmt.Sprintf("New topics need %s by default, and cordons leave %d, so their creation fails.",
		output.Pluralize(int64(needed), "broker"), open)
	f.Remedy = "Add a broker, or lift a cordon: " + strings.Join(commands, ", or ") + "."
	e.add(f)
}

// uncordonAdvice says how to lift a broker's cordon, which may come from its file or from `cluster config set`.
func (e *examination) uncordonAdvice(id cluster.BrokerID) string {
	inFile := slices.ContainsFunc(e.nodesWithConfig(), func(n Node) bool {
		return n.ID == id && n.fileValue(config.CordonKey) != ""
	})
	if inFile {
		return fmt.Sprintf("`strandline cluster config set %s= --node %d`", config.CordonKey, id)
	}
	return fmt.Sprintf("`strandline cluster config unset %s --node %d`", config.CordonKey, id)
}

// checkEmptyBrokers finds a broker that was added without a rebalance. It gets only the replicas of new partitions.
func (e *examination) checkEmptyBrokers() {
	if e.Status == nil || e.Status.Moves != nil || e.Status.Moving > 0 {
		return
	}
	f := Finding{
		Code:   codeEmptyBroker,
		Remedy: "Give them their share with `strandline cluster rebalance --execute`.",
	}
	open := e.brokersForNewReplicas()
	var others, replicas int
	for _, n := range e.statusNodes() {
		switch {
		case !slices.Contains(open, n.ID):
		case n.Replicas > 0:
			others++
			replicas += n.Replicas
		case n.State == report.Active: // a rebalance gives nothing to the others
			f.Nodes = append(f.Nodes, n.ID)
		}
	}
	if others == 0 || replicas/others < manyReplicas {
		return
	}
	f.Text = fmt.Sprintf("These brokers have no replicas and nothing moves to them, while the others have %d on average.",
		replicas/others)
	e.add(f)
}

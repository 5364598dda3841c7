package doctor

import (
	"maps"
	"slices"

	"strandline/internal/finding"
)

// examination collects the results of the checks.
type examination struct {
	*Facts
	local     bool // as Report.Local
	found     map[finding.Code]Finding
	unchecked []Unchecked
	// storeFaults has the codes of the faults that checkStoreAccess has reported.
	storeFaults []finding.Code
	// firstWithFault has, for each other fault of the store and each hold, the first finding that shows it.
	firstWithFault map[finding.Code]finding.Code
}

// add records a finding, unless it affects nothing.
func (e *examination) add(f Finding) {
	if len(f.Nodes)+len(f.Topics) > 0 {
		e.found[f.Code] = f
	}
}

// addDetailed is add for a finding with a detail for each of its nodes.
func (e *examination) addDetailed(details nodesByText, f Finding) {
	f.Nodes, f.Details = details.nodes(), details.lines()
	e.add(f)
}

// followsFrom notes that the remedy of any of causes ends the finding with the given code, if there is one. That
// finding must have no other cases.
func (e *examination) followsFrom(effect finding.Code, causes ...finding.Code) {
	if f, found := e.found[effect]; found {
		f.addCase(causes...)
		e.found[effect] = f
	}
}

func (e *examination) skip(u Unchecked) { e.unchecked = append(e.unchecked, u) }

// statusNotes returns the nodes' findings in `cluster status` that have one of the codes.
func (e *examination) statusNotes(codes ...finding.Code) nodesByText {
	notes := nodesByText{}
	for _, n := range e.statusNodes() {
		for _, f := range n.Findings {
			if slices.Contains(codes, f.Code) {
				notes.add(f.Text, n.ID)
			}
		}
	}
	return notes
}

// noteMissingFacts lists what the checks will have to do without.
func (e *examination) noteMissingFacts() {
	switch {
	case e.Status == nil:
		e.skip(Unchecked{
			Subject: "certificates, versions, clocks, voters, throttles, access to the store, controllers, mirrors and stopped brokers",
			Reason:  e.StatusError,
		})
	case !e.Status.Quorum:
		e.skip(Unchecked{
			Subject: "clocks and recent changes",
			Reason:  "the broker that answered reaches no controller; see `strandline cluster status`",
		})
	}
	silent := Unchecked{Subject: "certificates, clock and access to the store", Reason: "no answer"}
	for _, n := range e.statusNodes() {
		if !n.Answers {
			silent.Nodes = append(silent.Nodes, n.ID)
		}
	}
	if len(silent.Nodes) > 0 {
		e.skip(silent)
	}
	unread := nodesByText{}
	for _, n := range e.Nodes {
		if n.Config == nil {
			unread.add(n.ConfigError, n.ID)
		}
	}
	for _, reason := range unread.texts() {
		e.skip(Unchecked{Subject: "listeners, store and other keys", Reason: reason, Nodes: unread[reason]})
	}
	// Otherwise a script whose user lacks the right would pass every cluster.
	if len(e.nodesWithConfig()) == 0 {
		e.found[codeNoConfig] = Finding{
			Code:    codeNoConfig,
			Text:    "No node's keys could be read, so listeners, the store and settings were not checked.",
			Details: unread.lines(),
			Nodes:   unread.nodes(),
			Remedy: "You need Describe and DescribeConfigs on the cluster and on all topics, which `strandline acl grant` gives. " +
				"If the nodes did not answer, run `strandline cluster status`.",
		}
	}
	if e.TopicsError != "" {
		e.skip(Unchecked{Subject: "unlisted topics", Reason: e.TopicsError})
	}
	topics := map[string][]string{}
	for _, t := range e.Topics {
		if t.Config == nil {
			topics[t.ConfigError] = append(topics[t.ConfigError], t.Name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(topics)) {
		e.skip(
			Unchecked{Subject: "backup, min ISR, elections, throttles and retention", Reason: reason, Topics: topics[reason]},
		)
	}
}

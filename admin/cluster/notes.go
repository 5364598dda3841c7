package cluster

import (
	"slices"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
)

// Note is one problem message, with the nodes that report it.
type Note struct {
	Nodes []cluster.BrokerID
	Text  string
}

// Notes lists the nodes' problem messages, without duplicates.
type Notes []Note

// CollectNodeProblems collects the problem messages of all nodes, merging identical messages.
func CollectNodeProblems(nodes []report.Node) (all Notes) {
	for _, n := range nodes {
		for _, f := range n.Findings {
			all.Add(n.ID, f.Text)
		}
		if n.Findings == nil {
			all.Add(n.ID, n.Note)
		}
	}
	return all
}

func (no *Notes) Add(id cluster.BrokerID, text string) {
	if at := slices.IndexFunc(*no, func(n Note) bool { return n.Text == text }); at >= 0 {
		(*no)[at].Nodes = append((*no)[at].Nodes, id)
	} else if text != "" {
		*no = append(*no, Note{[]cluster.BrokerID{id}, text})
	}
}

func (n Note) String() string {
	noun := "node "
	if len(n.Nodes) > 1 {
		noun = "nodes "
	}
	return noun + output.IDList(n.Nodes) + ": " + output.SafeName(n.Text)
}

package cluster

import (
	"slices"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// Note is one problem message, with the nodes that report it.
type Note struct {
	Nodes []cluster.BrokerID
	Code  finding.Code // empty if the text is not that of a finding
	Text  string
}

// Notes lists the nodes' problem messages, without duplicates.
type Notes []Note

// CollectNodeProblems collects the problem messages of all nodes, merging identical messages.
func CollectNodeProblems(nodes []report.Node) (all Notes) {
	for _, n := range nodes {
		for _, f := range n.Findings {
			all.Add(n.ID, f.Code, f.Text)
		}
		if n.Findings == nil {
			all.Add(n.ID, "", n.Note)
		}
	}
	return all
}

func (no *Notes) Add(id cluster.BrokerID, code finding.Code, text string) {
	if at := slices.IndexFunc(*no, func(n Note) bool { return n.Text == text }); at >= 0 {
		(*no)[at].Nodes = append((*no)[at].Nodes, id)
	} else if text != "" {
		*no = append(*no, Note{[]cluster.BrokerID{id}, code, text})
	}
}

func (n Note) String() string { return output.NodesText(n.Nodes) + ": " + output.SafeText(n.Text) }

// Below removes the notes that the headlines show. A headline shows the first note of its code.
func (no Notes) Below(headlines []*HealthProblem) Notes {
	for _, h := range headlines {
		at := slices.IndexFunc(no, func(n Note) bool { return n.Code == h.Code })
		if at >= 0 && slices.Equal(no[at].Nodes, h.Nodes) {
			no = slices.Concat(no[:at], no[at+1:])
		}
	}
	return no
}

// NodeFaults names what keeps a node from serving all requests, although its state may be active.
func NodeFaults(n report.Node) (faults []string) {
	if len(n.Full) > 0 {
		faults = append(faults, "disk full")
	}
	if findingText(n, report.CodeDirectoryOffline) != "" {
		faults = append(faults, "disk failed")
	}
	if n.Unopened {
		faults = append(faults, "replicas not open")
	}
	if n.StoreError != "" {
		faults = append(faults, "store fails")
	}
	return faults
}

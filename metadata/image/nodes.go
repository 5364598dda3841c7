package image

import (
	"cmp"
	"slices"

	"strandline/metadata/cluster"
	"strandline/metadata/request"
)

// ClusterLevel is the level of VersionFeature from which a cluster may have several
// nodes. A lone broker stays at level 1.
const ClusterLevel cluster.FeatureLevel = 2

// Level is the finalised level of VersionFeature, 1 before the first command.
func (i *Image) Level() cluster.FeatureLevel { return max(1, i.meta.Features[VersionFeature]) }

// Clustered reports whether a second node has ever joined.
func (i *Image) Clustered() bool { return i.Level() >= ClusterLevel }

// Nodes are the registered nodes by id; a lone broker has none. Read only.
func (i *Image) Nodes() []request.Node { return i.nodes }

// Node finds a registered node.
func (i *Image) Node(id cluster.BrokerID) (request.Node, bool) {
	for _, n := range i.nodes {
		if n.ID == id {
			return n, true
		}
	}
	return request.Node{}, false
}

// withNode returns a copy of nodes, sorted by id, in which n replaces any node with its id.
func withNode(nodes []request.Node, n request.Node) []request.Node {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(old request.Node) bool { return old.ID == n.ID })
	nodes = append(nodes, n)
	slices.SortFunc(nodes, func(a, b request.Node) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

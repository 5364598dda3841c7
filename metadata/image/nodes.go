package image

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// Level returns the cluster's metadata format version (the level of VersionFeature). It is 1 for an empty image.
func (i *Image) Level() cluster.FeatureLevel { return max(1, i.meta.Features[VersionFeature]) }

// Clustered reports whether a second node has ever joined.
func (i *Image) Clustered() bool { return len(i.nodes) > 0 }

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

// IsFormerBroker reports whether a node has last started as a controller alone, and is still registered as a broker.
func (i *Image) IsFormerBroker(id cluster.BrokerID) bool {
	n, _ := i.Node(id)
	_, registered := i.Broker(id)
	return registered && slices.Equal(n.Roles, []string{config.RoleController})
}

// withNode returns a copy of nodes, sorted by id, in which n replaces any node with its id.
func withNode(nodes []request.Node, n request.Node) []request.Node {
	nodes = append(withoutNode(nodes, n.ID), n)
	slices.SortFunc(nodes, func(a, b request.Node) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

func withoutNode(nodes []request.Node, id cluster.BrokerID) []request.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n request.Node) bool { return n.ID == id })
}

// WithRegisteredTopicDefaults returns static, overridden by the topic defaults that the brokers registered, so that
// all nodes use the same values. If brokers disagree, the highest value wins for numbers, and the
// lowest broker id wins otherwise. The caller must not modify the result.
func (i *Image) WithRegisteredTopicDefaults(static map[string]string) map[string]string {
	if !i.Clustered() {
		return static
	}
	shared := map[string]string{}
	for _, b := range i.brokers {
		for key, value := range b.Defaults {
			old, seen := shared[key]
			was, _ := strconv.Atoi(old)
			if now, _ := strconv.Atoi(value); !seen || now > was {
				shared[key] = value
			}
		}
	}
	if slices.ContainsFunc(i.brokers, func(b *Broker) bool { return b.Defaults[config.StoreEntry] == "" }) {
		delete(shared, config.StoreEntry)
	}
	all := make(map[string]string, len(static)+len(shared))
	maps.Copy(all, static)
	maps.Copy(all, shared)
	return all
}

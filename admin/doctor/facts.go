package doctor

import (
	"maps"
	"slices"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

// Facts is what the caller could read about a cluster.
type Facts struct {
	// Status is nil if the caller may not read it. StatusError then says why.
	Status      *report.Cluster
	StatusError string
	// Tier is the answer to `tier status`. It is nil without a Status, or else TierError says why.
	Tier      *report.Tier
	TierError string
	// Nodes is sorted by id. Without a Status, it has only the running brokers.
	Nodes []Node
	// Topics has those that the caller may describe, sorted by name. TopicsError says why it may lack others.
	Topics      []Topic
	TopicsError string
	// EveryonesACLs are those of AnyUser. ACLsError says why they could not be read.
	EveryonesACLs []access.ACL
	ACLsError     string
	// RefusedClients have lately sent too old a version. RefusedClientsError says why they could not be read.
	RefusedClients      []report.RefusedClient
	RefusedClientsError string
	// Mirrors is the answer to `mirror status`. It is nil without a Status, or else MirrorsError says why it is missing.
	Mirrors      []mirror.Status
	MirrorsError string
}

// Node is a member of the cluster.
type Node struct {
	ID                 cluster.BrokerID
	Broker, Controller bool // its roles
	Rack               string
	// Config is nil if it could not be read. ConfigError then says why. A secret has the value Hidden.
	Config      *config.Layers
	ConfigError string
}

// AnyUser is the principal of an ACL that applies to all users.
const AnyUser = "User:*"

// Hidden stands for the value of a secret that is set.
const Hidden = "[hidden]"

// Topic is a topic's layout and settings.
type Topic struct {
	Name     string
	Replicas [][]cluster.BrokerID // of each partition, once its move has ended
	// Moves has the partitions that are moving, by their index.
	Moves map[int]report.Partition
	// Keys has the values of TopicKeys.
	Keys map[string]string
	// Config has the effect of TopicKeys. It is nil if they could not be read, and ConfigError then says why.
	Config      *config.Topic
	ConfigError string
	// MinISRIsDefault says that min.insync.replicas is set nowhere. Config then has the value of partition 0 only.
	MinISRIsDefault bool
}

// minISR returns the min ISR of a partition with that many replicas.
func (t Topic) minISR(replicas int) int {
	if t.MinISRIsDefault {
		return int(config.DefaultMinISR(replicas))
	}
	return int(t.Config.MinInsyncReplicas)
}

// TopicKeys are the keys of a topic on which the checks depend.
var TopicKeys = []string{
	"cleanup.policy", "retention.ms", "min.insync.replicas", "remote.storage.enable", "remote.log.copy.disable",
	"remote.copy.lag.ms", "remote.copy.lag.bytes", "remote.copy.max.lag.ms", config.AttachModeKey,
	uncleanKey, config.LeaderThrottledKey, config.FollowerThrottledKey,
}

// fileValue returns a key's value in the node's file, environment and flags, or else its default. The node must have a
// Config.
func (n Node) fileValue(key string) string {
	if value, set := n.Config.Static[key]; set {
		return value
	}
	k, _ := config.BrokerKey(key)
	return k.Default
}

func (f *Facts) nodesWhere(keep func(Node) bool) []Node {
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool { return !keep(n) })
}

func (f *Facts) brokers() []Node { return f.nodesWhere(func(n Node) bool { return n.Broker }) }

func (f *Facts) nodesWithConfig() []Node {
	return f.nodesWhere(func(n Node) bool { return n.Config != nil })
}

func (f *Facts) brokersWithConfig() []Node {
	return f.nodesWhere(func(n Node) bool { return n.Broker && n.Config != nil })
}

// statusNodes returns the nodes as `cluster status` has them, or none.
func (f *Facts) statusNodes() []report.Node {
	if f.Status == nil {
		return nil
	}
	return f.Status.Nodes
}

// topicsWhere names the topics whose settings are known and match.
func (f *Facts) topicsWhere(match func(Topic) bool) (names []string) {
	for _, t := range f.Topics {
		if t.Config != nil && match(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

// nodesByText collects the nodes for which each text holds.
type nodesByText map[string][]cluster.BrokerID

func (n nodesByText) add(text string, id cluster.BrokerID) { n[text] = append(n[text], id) }

// texts returns the texts in the order of their first nodes.
func (n nodesByText) texts() []string {
	texts := slices.Sorted(maps.Keys(n))
	slices.SortStableFunc(texts, func(a, b string) int { return int(n[a][0] - n[b][0]) })
	return texts
}

func (n nodesByText) nodes() []cluster.BrokerID {
	ids := slices.Concat(slices.Collect(maps.Values(n))...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// lines returns each text after its nodes.
func (n nodesByText) lines() (lines []string) {
	for _, text := range n.texts() {
		lines = append(lines, output.NodesText(n[text])+": "+text)
	}
	return lines
}

func isSubset(some, all []cluster.BrokerID) bool {
	return !slices.ContainsFunc(some, func(id cluster.BrokerID) bool { return !slices.Contains(all, id) })
}

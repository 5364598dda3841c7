package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/server/status"
)

// clusterSample is the state of the cluster as one node knows it.
type clusterSample struct {
	report.Cluster
	self    cluster.BrokerID
	brokers []*image.Broker
	quorum  watch.Quorum
}

type clusterGauge struct {
	desc  *prometheus.Desc
	value func(*clusterSample) int
}

func newClusterGauge(name, help string, value func(*clusterSample) int) clusterGauge {
	return clusterGauge{desc(name, help), value}
}

var clusterGauges = []clusterGauge{
	newClusterGauge("strandline_node_id", "This node's node.id. Absent while the node starts or stops.",
		func(s *clusterSample) int { return int(s.self) }),
	newClusterGauge("strandline_controller_active", "1 on the node that leads the metadata quorum, else 0.",
		func(s *clusterSample) int { return oneIf(s.quorum.Leader == s.self) }),
	newClusterGauge("strandline_quorum_has_leader", "1 while this node knows a leader of the metadata quorum, else 0.",
		func(s *clusterSample) int { return oneIf(s.quorum.Leader != cluster.NoBroker) }),
	newClusterGauge("strandline_quorum_epoch",
		"Term of the metadata quorum. It rises with each election of a controller.",
		func(s *clusterSample) int { return int(s.quorum.Epoch) }),
	newClusterGauge("strandline_quorum_committed_index",
		"Last entry of the metadata log that this node knows to be committed.",
		func(s *clusterSample) int { return int(s.quorum.Committed) }),
	newClusterGauge("strandline_quorum_voters", "Voters of the metadata quorum.",
		func(s *clusterSample) int {
			return countWhere(s.quorum.Replicas, func(r watch.QuorumReplica) bool { return r.Voter })
		}),
	newClusterGauge("strandline_cluster_brokers", "Registered brokers, fenced ones included.",
		func(s *clusterSample) int { return len(s.brokers) }),
	newClusterGauge("strandline_cluster_fenced_brokers",
		"Registered brokers that are stopped, unreachable or still starting.",
		func(s *clusterSample) int {
			return countWhere(s.brokers, func(b *image.Broker) bool { return b.Fenced })
		}),
	newClusterGauge("strandline_cluster_offline_partitions", "Partitions of the whole cluster without a leader.",
		func(s *clusterSample) int { return s.Offline }),
	newClusterGauge("strandline_cluster_under_replicated_partitions",
		"Partitions of the whole cluster with fewer replicas in sync than their replication factor.",
		func(s *clusterSample) int { return s.UnderReplicated }),
	newClusterGauge("strandline_cluster_under_min_isr_partitions",
		"Partitions of the whole cluster with fewer replicas in sync than min.insync.replicas.",
		func(s *clusterSample) int { return s.UnderMinISR }),
	newClusterGauge("strandline_cluster_moving_partitions",
		"Partitions of the whole cluster with a running reassignment.",
		func(s *clusterSample) int { return s.Moving }),
}

var uncleanElections = desc("strandline_unclean_leader_elections_total",
	"Unclean leader elections that this node has decided as the controller. Each may have lost acknowledged records.")

var clockSkew = desc(
	"strandline_clock_skew_seconds",
	"How far this node's clock is ahead of the median of all nodes; negative if behind. Without a median, it is compared with the controller's.",
)

// Cluster exports cluster-wide metrics from this node's metadata. A scrape asks no other node.
func Cluster(r *status.Reporter) prometheus.Collector {
	descs := []*prometheus.Desc{uncleanElections, clockSkew}
	for _, g := range clusterGauges {
		descs = append(descs, g.desc)
	}
	return collector{descs, func(out sampleWriter) {
		if !r.Serving() {
			return
		}
		quorum, err := r.Meta.Quorum()
		if err != nil {
			return // the node is stopping
		}
		out.counter(uncleanElections, float64(r.Meta.UncleanElections()))
		out.gauge(clockSkew, r.Meta.ClockSkew().Ahead.Seconds())
		img := r.Meta.Image()
		s := clusterSample{Cluster: r.PartitionHealth(img), self: r.Self, brokers: img.Brokers(), quorum: quorum}
		for _, g := range clusterGauges {
			out.gauge(g.desc, float64(g.value(&s)))
		}
	}}
}

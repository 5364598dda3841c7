package status

import (
	"slices"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// WatchVoters records which configured quorum voters join the cluster while this process runs. That lets missingVoters
// tell a voter that never joined from a voter removed by `cluster forget`, which leaves no trace in the metadata.
func (r *Reporter) WatchVoters() (stop func()) {
	voters := r.Broker.Voters
	if len(voters) < 2 {
		return func() {}
	}
	return r.Meta.Subscribe(func(img *image.Image, _ *image.Delta) {
		for _, v := range voters {
			if _, ok := img.Node(cluster.BrokerID(v.ID)); ok {
				r.joined.LoadOrStore(cluster.BrokerID(v.ID), true)
			}
		}
	})
}

// missingVoters lists the nodes in controller.quorum.voters that have no vote yet. It
// leaves out those that an operator has removed or replaced.
func (r *Reporter) missingVoters(img *image.Image, nodes []report.Node) (missing []cluster.BrokerID) {
	var voting []cluster.BrokerID
	for _, node := range nodes {
		if node.Voter {
			voting = append(voting, node.ID)
		}
	}
	if len(voting) >= len(r.Broker.Voters) {
		return nil
	}
	for _, v := range r.Broker.Voters {
		id := cluster.BrokerID(v.ID)
		record, member := img.Node(id)
		_, joined := r.joined.Load(id)
		if removed := record.Demoted || (joined && !member); !removed && !slices.Contains(voting, id) {
			missing = append(missing, id)
		}
	}
	return missing
}

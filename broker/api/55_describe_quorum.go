package api

import (
	"context"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// metadataTopic is Apache Kafka's name for its quorum log. Here it stands for the
// Raft log, which clients cannot read or write.
const metadataTopic = "__cluster_metadata"

// describeQuorum describes the metadata quorum.
//
// Versions: v1 adds timestamps. v2 adds directory ids, error messages and the voters' endpoints.
func (h *Handler) describeQuorum(
	_ context.Context, _ call, req *kmsg.DescribeQuorumRequest,
) *kmsg.DescribeQuorumResponse {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	if req.Version >= 2 {
		resp.ErrorMessage = new("")
	}
	known := len(req.Topics) == 1 && req.Topics[0].Topic == metadataTopic &&
		len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	q, err := h.cfg.Cluster.Quorum()
	for i := range req.Topics {
		asked := &req.Topics[i]
		t := kmsg.NewDescribeQuorumResponseTopic()
		t.Topic = asked.Topic
		for j := range asked.Partitions {
			p := kmsg.NewDescribeQuorumResponseTopicPartition()
			p.Partition = asked.Partitions[j].Partition
			text := ""
			switch {
			case !known:
				p.ErrorCode, text = codeUnknownTopicOrPartition, textUnknownTopic
			case err != nil || q.Leader == cluster.NoBroker:
				p.ErrorCode, text = codeLeaderNotAvailable, "The metadata quorum has no leader at present."
			default:
				fillQuorum(&p, q)
				resp.Nodes = h.quorumNodes(q)
			}
			if req.Version >= 2 {
				p.ErrorMessage = &text
			}
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func fillQuorum(p *kmsg.DescribeQuorumResponseTopicPartition, q watch.Quorum) {
	p.LeaderID = int32(q.Leader)
	p.LeaderEpoch = int32(q.Epoch)
	p.HighWatermark = int64(q.Committed) + 1
	for _, r := range q.Replicas {
		state := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		state.ReplicaID = int32(r.Node)
		state.ReplicaDirectoryID = r.Directory
		state.LogEndOffset = r.LogEnd
		state.LastFetchTimestamp, state.LastCaughtUpTimestamp = r.FetchedMs, r.CaughtUpMs
		if r.Voter {
			p.CurrentVoters = append(p.CurrentVoters, state)
		} else {
			p.Observers = append(p.Observers, state)
		}
	}
}

// quorumNodes returns the endpoints of the quorum's voters.
func (h *Handler) quorumNodes(q watch.Quorum) []kmsg.DescribeQuorumResponseNode {
	var nodes []kmsg.DescribeQuorumResponseNode
	for _, r := range q.Replicas {
		if !r.Voter {
			continue
		}
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = int32(r.Node)
		for _, l := range h.voterListeners(r.Node) {
			e := kmsg.NewDescribeQuorumResponseNodeListener()
			e.Name = l.Name
			e.Host = l.Host
			e.Port = uint16(l.Port)
			n.Listeners = append(n.Listeners, e)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// voterListeners returns a voter's controller listener, or a lone broker's client listeners.
func (h *Handler) voterListeners(id cluster.BrokerID) []request.Listener {
	img := h.cfg.Cluster.Image()
	if node, ok := img.Node(id); ok {
		name := "CONTROLLER"
		if names := h.cfg.Broker.ControllerListeners; len(names) > 0 {
			name = names[0]
		}
		host, portText, _ := net.SplitHostPort(node.Address)
		port, _ := strconv.ParseUint(portText, 10, 16)
		return []request.Listener{{Name: name, Host: host, Port: int32(port)}}
	}
	if b, ok := img.Broker(id); ok {
		return b.Listeners
	}
	return nil
}

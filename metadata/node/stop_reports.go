package node

import (
	"context"
	"maps"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/request"
)

// stopReportTimeout bounds a node's attempt to say why it stops.
const stopReportTimeout = time.Second

// ReportStop tells the other voters in a last heartbeat that an error stops this node. It returns at once. Close waits
// until one voter has noted the reason, all calls have failed, or stopReportTimeout has passed since this call.
//
// The heartbeat does not take the way of Submit. That needs this node's metadata, which may be what has failed. And it
// reaches only the controller, which may be this node, or may be replaced before anyone asks.
func (n *Node) ReportStop(reason string) {
	if n.cfg.Mesh == nil || !n.members.running.Load() {
		return
	}
	beat, _ := request.Encode(request.Heartbeat{ // this type always encodes
		Broker: n.id,
		Epoch:  cluster.NoBrokerEpoch,
		Stop:   request.StopReport{Incarnation: n.Incarnation(), Reason: reason},
	})
	voters := n.voterServers()
	delete(voters, n.id)
	sending, endSending := context.WithTimeout(context.Background(), stopReportTimeout)
	waiting, endWaiting := context.WithCancel(sending)
	n.stopReport.Go(func() { <-waiting.Done() })
	go func() { // the other calls go on until the mesh closes
		defer endWaiting()
		defer endSending()
		peer.AskAll(maps.All(voters), func(id cluster.BrokerID, _ string) {
			to, _ := n.endpoint(id)
			reply, err := peer.Call[forwardedReply](sending, n.cfg.Mesh, to, methodHeartbeat, forwardedRequest{Request: beat})
			if err == nil && reply.StopNoted {
				endWaiting()
			}
		})
	}()
}

// noteStop keeps the reason of another node's stop in memory, and makes it an event. That node's own events cannot be
// read while it is down.
func (n *Node) noteStop(id cluster.BrokerID, report request.StopReport) {
	n.live.update(id, func(e *livenessEvidence) { e.recordStop(report) })
	n.log.Warn("another node stops because of an error", "broker", id, "reason", report.Reason)
}

// StopReasons returns the errors that have stopped other nodes, until those start again. Only voters are told of them.
func (n *Node) StopReasons() map[cluster.BrokerID]string {
	n.live.mu.Lock()
	defer n.live.mu.Unlock()
	reasons := map[cluster.BrokerID]string{}
	for id, e := range n.live.nodes {
		if reason := e.stopReason(); reason != "" {
			reasons[id] = reason
		}
	}
	return reasons
}

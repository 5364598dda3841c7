package node

import (
	"context"
	"net"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// pingReplyValidFor is how long a ping reply counts as proof that a node is alive. It limits the ping rate.
	pingReplyValidFor = 2 * time.Millisecond
	// clientPingsPerSecondMax bounds the pings that clients' requests cause on one broker. A larger cluster trusts a
	// reply for longer.
	clientPingsPerSecondMax = 1000
	// pingReplyTimeout is the longest that AwaitFailover delays a client's request while waiting for a ping reply.
	pingReplyTimeout = 50 * time.Millisecond
)

// AwaitFailover blocks, for at most failoverWindow, while a partition leader in the image appears to have just died.
// This avoids stale Metadata responses: a client asks as soon as its connection breaks, and may not ask again for
// seconds.
func (n *Node) AwaitFailover(ctx context.Context) {
	for began := time.Now(); time.Since(began) < failoverWindow; {
		moved, echoed := n.indexAdvanced.next(), n.live.echoes.next()
		img, unsure := n.Image(), false
		validFor := max(pingReplyValidFor, time.Duration(len(img.Brokers())-1)*time.Second/clientPingsPerSecondMax)
		for _, b := range img.Brokers() {
			silent := !b.Fenced && n.live.pingUnlessAnsweredSince(b.ID, began.Add(-validFor))
			e := n.live.evidenceFor(b.ID)
			unsure = unsure || silent ||
				(time.Since(e.closed) < failoverWindow && e.mayHaveEnded(b.Incarnation) && leadsAnyPartition(img, b.ID))
		}
		if !unsure {
			return
		}
		select {
		case <-moved:
		case <-echoed:
		case <-time.After(livenessProbeInterval): // the broker may answer again
		case <-n.forwardingStopped:
			return
		case <-ctx.Done():
			return
		}
	}
}

func leadsAnyPartition(img *image.Image, id cluster.BrokerID) bool {
	for topic := range img.Topics() {
		if slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Leader == id }) {
			return true
		}
	}
	return false
}

// pingUnlessAnsweredSince pings a node unless it has answered a later ping, and reports whether the caller should wait
// for the reply. At most one ping is outstanding. The ping is needed because the kernel closes a dead
// process's sockets one by one, so a client often notices the death before this node does.
func (l *livenessMonitor) pingUnlessAnsweredSince(id cluster.BrokerID, since time.Time) (replyPending bool) {
	var ping net.Conn
	l.update(id, func(e *livenessEvidence) {
		if !e.open || e.echoed.After(since) {
			return
		}
		if e.pinged.IsZero() {
			e.pinged, ping = time.Now(), l.streams[id]
		}
		replyPending = time.Since(e.pinged) < pingReplyTimeout
	})
	if ping != nil {
		_, _ = ping.Write([]byte{0}) // the reader notices a failure
	}
	return replyPending
}

// readPingReplies returns when a node's presence stream ends.
func (l *livenessMonitor) readPingReplies(id cluster.BrokerID, c net.Conn) {
	for b := make([]byte, 1); ; l.echoes.wake() {
		if _, err := c.Read(b); err != nil {
			return
		}
		l.update(id, func(e *livenessEvidence) { e.echoed, e.pinged = e.pinged, time.Time{} })
	}
}

// answerPings answers the pings of a presence stream until it ends.
func answerPings(c net.Conn) {
	for b := make([]byte, 1); ; {
		if _, err := c.Read(b); err != nil {
			return
		}
		if _, err := c.Write(b); err != nil {
			return
		}
	}
}

package node

import (
	"errors"
	"io"
	"syscall"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

const (
	// A node is down once it has refused refusedConnectionsUntilDown connections in a row, over at
	// least refusedDurationUntilDown.
	refusedConnectionsUntilDown = 3
	refusedDurationUntilDown    = 100 * time.Millisecond
	// refusedDurationUntilDownIfNeverConnected replaces refusedDurationUntilDown for a node that this process never
	// reached. It may be starting together with this one.
	refusedDurationUntilDownIfNeverConnected = time.Second
)

// livenessEvidence holds this node's observations about whether another node's process is running. Its methods do no
// I/O.
type livenessEvidence struct {
	running  cluster.IncarnationID // the last incarnation that answered
	replaced cluster.IncarnationID // the previous incarnation, which has therefore ended
	closed   time.Time             // when the last connection ended
	open     bool                  // a connection is open
	opened   time.Time             // when the open connection was made
	heard    time.Time             // when the node's last registration or heartbeat arrived
	asked    time.Time             // when its last quorumViewQuery arrived

	pinged time.Time // when the unanswered ping was sent; zero: there is none
	echoed time.Time // when the last answered ping was sent

	refusals     int // refused connections in a row
	firstRefusal time.Time
	lastRefusal  time.Time
	downSince    time.Time // zero: not known to be down

	stop request.StopReport // from the last heartbeat that had one
	// stopCovers is stop's incarnation, or running if stop came from a later process that never answered.
	stopCovers cluster.IncarnationID
}

// recordConnect records a successful connection. It reports whether the node has restarted.
func (e *livenessEvidence) recordConnect(incarnation cluster.IncarnationID) (restarted bool) {
	if restarted = e.everConnected() && incarnation != e.running; restarted {
		e.replaced = e.running
	}
	e.running = incarnation
	e.open = true
	e.refusals = 0
	e.downSince = time.Time{}
	return restarted
}

// recordDialFailure records a failed attempt to connect. It reports whether the node has just
// turned out to be down.
func (e *livenessEvidence) recordDialFailure(err error, now time.Time) bool {
	if !isConnectionRefused(err) {
		e.refusals, e.downSince = 0, time.Time{}
		return false
	}
	e.lastRefusal = now
	if e.refusals++; e.refusals == 1 {
		e.firstRefusal = now
	}
	window := refusedDurationUntilDownIfNeverConnected
	if e.everConnected() {
		window = refusedDurationUntilDown
	}
	if !e.downSince.IsZero() || e.refusals < refusedConnectionsUntilDown || now.Sub(e.firstRefusal) < window {
		return false
	}
	e.downSince = now
	return true
}

func (e livenessEvidence) everConnected() bool { return e.running != cluster.IncarnationID{} }

// recordStop records why a process of the node stops.
func (e *livenessEvidence) recordStop(report request.StopReport) {
	e.stop = report
	e.stopCovers = report.Incarnation
	if !e.open { // a start can fail before this node has connected
		e.stopCovers = e.running
	}
}

// stopReason returns the error that has stopped the node, or "". It does not count once another process answers: the
// node may have started again, or the report may be from a second process with its id.
func (e livenessEvidence) stopReason() string {
	if e.running != e.stop.Incarnation && e.running != e.stopCovers {
		return ""
	}
	return e.stop.Reason
}

// down reports whether the node has repeatedly refused connections and has sent no heartbeat since.
func (e livenessEvidence) down() bool { return e.downSince.After(e.heard) }

// incarnationEnded reports whether the given incarnation of the node is known to have exited. Refused connections prove
// that only if this node was not itself cut off, so it must have stayed connected to at least minConnected other nodes.
// Each of them must have answered a ping since the first refusal, because an idle connection looks open even on a
// broken link.
func (e livenessEvidence) incarnationEnded(
	incarnation cluster.IncarnationID, others []livenessEvidence, minConnected int,
) bool {
	for _, o := range others {
		if o.open && e.lastRefusal.Sub(o.opened) >= refusedDurationUntilDown && !o.echoed.Before(e.firstRefusal) {
			minConnected--
		}
	}
	return (e.down() && minConnected <= 0) || incarnation == e.replaced
}

// mayHaveEnded reports whether an incarnation has ended, or its connection has closed.
func (e livenessEvidence) mayHaveEnded(incarnation cluster.IncarnationID) bool {
	return incarnation == e.replaced || (incarnation == e.running && !e.open)
}

// isConnectionRefused reports whether err shows that nothing listens at the remote address. That
// includes a connection that a proxy accepts and then closes, but not a timeout or a missing route.
func isConnectionRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF)
}

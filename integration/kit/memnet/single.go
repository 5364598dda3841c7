package memnet

import (
	"bytes"
	"cmp"
	"net"
	"slices"
	"time"
)

// Connection is one open connection. Its faults spare the others between the same machines, and have no repair.
type Connection struct{ dialled *conn }

// Dialled returns the open connections of a machine whose first write contains text, in the order of their ports.
func (n *Net) Dialled(by, text string) (found []Connection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.dialling && c.host.name == by && bytes.Contains(c.firstWrite, []byte(text)) {
			found = append(found, Connection{c})
		}
	}
	slices.SortFunc(found, func(a, b Connection) int { return cmp.Compare(a.port(), b.port()) })
	return found
}

func (c Connection) port() int { return c.dialled.addr.(*net.TCPAddr).Port }

// Reset gives both ends ECONNRESET.
func (c Connection) Reset() {
	c.dialled.net.change(func() {
		c.dialled.reset()
		c.dialled.peer.reset()
	})
}

// ResetDialler gives the dialling end ECONNRESET, and the other end silence.
func (c Connection) ResetDialler() {
	c.dialled.net.change(func() {
		c.dialled.reset()
		c.dialled.peer.deaf = true
	})
}

// Stall gives both ends silence.
func (c Connection) Stall() {
	c.dialled.net.change(func() { c.dialled.deaf, c.dialled.peer.deaf = true, true })
}

// reset drops what this end has not read, and gives it ECONNRESET.
func (c *conn) reset() {
	c.inbox, c.inboxBytes = nil, 0
	c.hangUp(errReset, time.Now())
}

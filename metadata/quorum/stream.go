package quorum

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// StreamLayer carries Raft's streams between servers. Servers are addressed by
// their ids alone; the layer knows where they live.
type StreamLayer interface {
	// Accept returns the next stream from another server. Once the layer is
	// closed it answers net.ErrClosed.
	Accept() (net.Conn, error)
	// Dial opens a stream to a server.
	Dial(serverID string, timeout time.Duration) (net.Conn, error)
	// Close ends Accept. It may be called more than once.
	Close() error
}

// NoPeers returns the stream layer of a voter that has no peers.
func NoPeers() StreamLayer { return &noPeersLayer{closed: make(chan struct{})} }

type noPeersLayer struct {
	once   sync.Once
	closed chan struct{}
}

var errNoPeers = errors.New("this node has no way to other voters")

func (n *noPeersLayer) Accept() (net.Conn, error) {
	<-n.closed
	return nil, net.ErrClosed
}

func (n *noPeersLayer) Dial(string, time.Duration) (net.Conn, error) { return nil, errNoPeers }

func (n *noPeersLayer) Close() error {
	n.once.Do(func() { close(n.closed) })
	return nil
}

// raftStreamLayer adapts a StreamLayer to raft.StreamLayer.
type raftStreamLayer struct {
	StreamLayer
	id string
}

var _ raft.StreamLayer = raftStreamLayer{}

func (s raftStreamLayer) Addr() net.Addr { return serverAddr(s.id) }

func (s raftStreamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.StreamLayer.Dial(string(address), timeout)
}

// serverAddr is a server's id where Raft wants an address.
type serverAddr string

func (a serverAddr) Network() string { return "server-id" }
func (a serverAddr) String() string  { return string(a) }

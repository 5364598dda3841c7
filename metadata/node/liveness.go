package node

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// streamPresence names the stream that shows whether a node's process runs: the kernel closes it when
// the process ends. It carries the accepting node's incarnation id (16 bytes), then echoes single bytes.
const streamPresence = "presence"

const (
	probeEvery     = 25 * time.Millisecond // probe interval while counting refused connections
	probeIdleEvery = time.Second           // probe interval once a node is down or unreachable
	probeMax       = 2 * time.Second       // bounds one attempt to connect
)

// liveness detects that another node's process has ended. Every node keeps a connection to
// every other, so a new controller knows at once which nodes are dead.
type liveness struct {
	n           *Node
	incarnation cluster.IncarnationID
	ctx         context.Context // ends when the node closes or fails
	cancel      context.CancelFunc
	wg          sync.WaitGroup
	deaths      broadcast // fires when another node's process has ended
	echoes      broadcast // a node has answered a ping
	visits      broadcast // a node has connected, so it may be back

	mu      sync.Mutex
	nodes   map[cluster.BrokerID]evidence
	streams map[cluster.BrokerID]net.Conn // the last outgoing presence streams
}

func newLiveness(n *Node) *liveness {
	v := &liveness{n: n, incarnation: cluster.NewIncarnationID(), nodes: map[cluster.BrokerID]evidence{}}
	v.streams = map[cluster.BrokerID]net.Conn{}
	v.ctx, v.cancel = context.WithCancel(context.Background())
	if n.cfg.Mesh != nil {
		n.cfg.Mesh.HandleStream(streamPresence, peer.Controller, v.present)
	}
	return v
}

// Incarnation identifies this run of the process. The broker must register with it.
func (n *Node) Incarnation() cluster.IncarnationID { return n.live.incarnation }

func (v *liveness) present(c net.Conn, _ peer.Identity) {
	defer c.Close()
	defer context.AfterFunc(v.ctx, func() { _ = c.Close() })()
	if v.ctx.Err() != nil {
		return
	}
	v.visits.wake()
	if _, err := c.Write(v.incarnation[:]); err == nil {
		echo(c)
	}
}

// run keeps one watcher for each other node of the image.
func (v *liveness) run() {
	defer v.cancel()
	watched := map[peer.Endpoint]context.CancelFunc{}
	for {
		moved := v.n.moved.next()
		others := v.n.others()
		for to, cancel := range watched {
			if !slices.Contains(others, to) {
				cancel()
				delete(watched, to)
				v.update(to.Node, func(e *evidence) { *e = evidence{} })
			}
		}
		for _, to := range others {
			if watched[to] == nil {
				ctx, cancel := context.WithCancel(v.ctx)
				watched[to] = cancel
				v.wg.Go(func() { v.watch(ctx, to) })
			}
		}
		select {
		case <-moved:
		case <-v.ctx.Done():
			return
		case <-v.n.gone:
			return
		}
	}
}

// others returns the endpoints of all other nodes.
func (n *Node) others() (all []peer.Endpoint) {
	for _, node := range n.Image().Nodes() {
		if to, ok := n.endpoint(node.ID); ok && node.ID != n.id {
			all = append(all, to)
		}
	}
	return all
}

func (v *liveness) watch(ctx context.Context, to peer.Endpoint) {
	for {
		visited, began := v.visits.next(), time.Now()
		err := v.attend(ctx, to)
		if ctx.Err() != nil {
			return
		}
		pause, died := probeEvery, false
		v.update(to.Node, func(e *evidence) {
			if err == nil {
				e.open, e.closed = false, time.Now()
			} else if died = e.failed(err, time.Now()); e.refusals == 0 || !e.downSince.IsZero() {
				pause = probeIdleEvery
			}
		})
		if isRefusal(err) {
			for _, other := range v.n.others() {
				v.awaitsEcho(other.Node, time.Now()) // livenessEvidence.incarnationEnded needs a fresh echo from each node
			}
		}
		if died {
			v.died(to.Node)
		}
		if pause == probeEvery {
			visited = nil
		}
		select {
		case <-time.After(pause - time.Since(began)):
		case <-visited:
		case <-ctx.Done():
			return
		}
	}
}

// attend connects to a node. It returns nil once that connection has ended.
func (v *liveness) attend(ctx context.Context, to peer.Endpoint) error {
	opening, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	c, _, err := v.n.cfg.Mesh.Open(opening, to, streamPresence)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	var run cluster.IncarnationID
	if _, err := io.ReadFull(c, run[:]); err != nil {
		return err
	}
	unnoticed := false
	v.update(to.Node, func(e *evidence) {
		v.streams[to.Node], e.pinged, e.opened = c, time.Time{}, time.Now()
		known := !e.downSince.IsZero()
		unnoticed = e.connected(run) && !known
	})
	if unnoticed {
		v.died(to.Node)
	}
	v.readEchoes(to.Node, c)
	return nil
}

func (v *liveness) died(id cluster.BrokerID) {
	v.deaths.wake()
	v.wg.Go(func() { v.n.hastenElection(v.ctx, id) })
}

func (v *liveness) update(id cluster.BrokerID, change func(*evidence)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	e := v.nodes[id]
	change(&e)
	v.nodes[id] = e
}

func (v *liveness) of(id cluster.BrokerID) evidence {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.nodes[id]
}

// ended reports whether a broker's process is known to have ended. This node must have
// reached a majority of the voters meanwhile. A lone voter must have reached an observer,
// if it has another.
func (v *liveness) ended(b *image.Broker) bool {
	e := v.of(b.ID)
	if !e.down() {
		return e.ended(b.Incarnation, nil, 0)
	}
	voters := v.n.voterServers()
	var others []evidence
	for _, to := range v.n.others() {
		if to.Node != b.ID && (voters[to.Node] != "" || len(voters) == 1) {
			others = append(others, v.of(to.Node))
		}
	}
	return e.ended(b.Incarnation, others, max(len(voters)/2, min(len(others), 1)))
}

// arrived records the time of a heartbeat or registration, which proves its broker alive.
func (v *liveness) arrived(req request.Request) {
	heard := func(e *evidence) { e.heard = time.Now() }
	switch r := req.(type) {
	case request.Heartbeat:
		v.update(r.Broker, heard)
	case request.RegisterBroker:
		v.update(r.Broker, heard)
	}
}

// rollCallMax is how long a new controller waits for the live brokers' heartbeats before
// it fences dead brokers. Only a broker that has sent one can be elected.
const rollCallMax = 100 * time.Millisecond

// fenceDead fences the brokers whose process has ended.
func (l *loop) fenceDead() {
	img := l.state.Image()
	if !l.ctrl.Active() || !img.Clustered() {
		return
	}
	var dead []*image.Broker
	for _, b := range img.Brokers() {
		switch {
		case b.Fenced:
		case l.live.ended(b):
			dead = append(dead, b)
		case !l.ctrl.Heard(b.ID) && time.Since(l.activeSince) < rollCallMax:
			return
		}
	}
	for _, b := range dead {
		if out := l.ctrl.Suspect(b.ID, b.Epoch, l.now()); len(out.Commands) > 0 {
			l.log.Warn("broker fenced, its process has ended or its port refuses connections", "broker", b.ID, "epoch", b.Epoch)
			l.emit(out, nil)
		}
	}
}

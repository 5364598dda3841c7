package node

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"strandline/internal/peer"
	"strandline/metadata/controller"
	"strandline/metadata/quorum"
	"strandline/metadata/state"
)

// Logs is the interface to this node's log directories.
type Logs interface {
	// Clustered reports whether any log directory has the cluster format.
	Clustered() bool
	// MarkClustered durably gives every log directory the cluster format.
	MarkClustered() error
	// SeenIndex is the highest metadata index that the log directories refer to.
	SeenIndex() uint64
	// Adopt fits logs that were written under diverged metadata to the current image.
	// It may call Submit.
	Adopt(ctx context.Context) error
}

// Start opens the state and the quorum, founds or joins a cluster where everything is
// new, and returns once this node's image is up to date and Submit works. It waits
// for other nodes until ctx ends. logDirsClusterID is the cluster id in the log
// directories, "" where all of them are new. After an error the node must be closed.
func (n *Node) Start(ctx context.Context, logDirsClusterID string) error {
	began := time.Now()
	if err := n.prepare(ctx, logDirsClusterID); err != nil {
		return err
	}
	if err := n.run(); err != nil {
		return err
	}
	await := n.awaitLead
	if n.dir.clustered() {
		await = n.enter
	}
	if err := await(ctx); err != nil {
		return err
	}
	if id := n.Image().ClusterID(); id != n.dir.ClusterID {
		return n.dir.refuse(ErrForeign, "%s names cluster.id %s, its contents are of %s", metaName, n.dir.ClusterID, id)
	}
	if n.reachable() {
		n.members.wg.Go(n.stay)
	}
	n.log.Info("metadata ready", "cluster.id", n.dir.ClusterID, "index", n.Image().Index(),
		"topics", n.Image().TopicCount(), "took", time.Since(began))
	return nil
}

// run starts Raft and the controller's loop.
func (n *Node) run() error {
	ctrl := controller.New(controller.Config{
		Node: n.id, Broker: n.cfg.Broker, ClusterID: n.dir.ClusterID, Catalog: n.state, Logger: n.log, Wall: n.cfg.Now,
	})
	if err := n.quorum.Start(); err != nil {
		return err
	}
	n.loop = startLoop(ctrl, n.quorum, n.state, n.live, time.Now, n.log)
	n.serveForwarded()
	n.members.running.Store(true)
	if n.cfg.Mesh != nil {
		n.cfg.Mesh.HandleStream(checkedRaftStream, peer.Controller, n.members.streams.serveChecked)
		n.cfg.Mesh.HandleStream(raftStream, peer.Controller, n.members.streams.serve)
	}
	return nil
}

func (n *Node) awaitLead(ctx context.Context) error {
	select {
	case <-n.loop.led:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for a controller: %w", ctx.Err())
	case <-n.gone:
		return n.failErr
	}
}

// prepare ensures that meta.properties exists and the stores are open, so that Raft is safe to start.
func (n *Node) prepare(ctx context.Context, logsID string) error {
	d := n.dir
	rejoins := len(n.cfg.Broker.Peers()) > 0 && d.rejoins()
	switch {
	case d.fresh && logsID != "" && !rejoins:
		return n.wiped()
	case !d.fresh && logsID != "" && logsID != d.ClusterID:
		return d.orElsewhere(d.refuse(ErrForeign, "it belongs to cluster.id %s, the log directories to %s", d.ClusterID, logsID))
	case n.cfg.Mesh == nil && (d.clustered() || len(n.cfg.Broker.Peers()) > 0):
		return errors.New("a node of a cluster needs a mesh")
	case d.fresh:
		n.present(logsID, d.DirectoryID)
	}
	if n.cfg.Mesh != nil {
		n.serveMembers()
	}
	resumed := false
	if !d.fresh && !rejoins {
		var err error
		if resumed, err = n.resume(ctx, logsID); err != nil {
			return err
		}
	}
	if !resumed {
		if err := n.begin(ctx); err != nil {
			return err
		}
	}
	// A new cluster's first node has no logs that a downgrade would need, so it is marked at once.
	n.members.founded = !d.clustered() && n.state.Applied() == 0 && logsID == "" && len(n.cfg.Broker.Voters) > 1
	if d.clustered() || n.members.founded {
		return n.markDirectories()
	}
	return nil
}

// begin founds or joins a cluster, for a node without metadata.
func (n *Node) begin(ctx context.Context) (err error) {
	if len(n.cfg.Broker.Peers()) == 0 && n.dir.fresh {
		err = n.dir.found(n.id)
	} else {
		err = n.persist(ctx, n.findCluster)
	}
	if err != nil {
		return err
	}
	n.present(n.dir.ClusterID, n.dir.DirectoryID)
	if err := n.open(); err != nil || n.dir.clustered() {
		return err
	}
	return n.bootstrap()
}

func (n *Node) bootstrap() error {
	n.log.Info("beginning a new cluster", "cluster.id", n.dir.ClusterID, "node.id", n.id)
	return n.quorum.Bootstrap([]quorum.Server{{ID: serverID(n.id, n.dir.DirectoryID), Voter: true}})
}

// resume opens a directory that has meta.properties. It returns false if the node stopped
// while it joined, before it had a log: it then joins again under a new directory id.
func (n *Node) resume(ctx context.Context, logsID string) (bool, error) {
	if err := n.dir.checkVerdict(); err != nil {
		return false, err
	}
	if err := n.open(); err != nil {
		return false, err
	}
	empty, err := n.quorum.Empty()
	switch {
	case err != nil:
		err = n.unreadable(err)
	case !empty:
		err = n.checkAge()
	case n.state.Applied() > 0:
		err = n.orRejoin(n.dir.refuse(ErrWiped, "its raft log is missing, but its state is of index %d", n.state.Applied()))
	case logsID != "":
		err = n.wiped()
	case n.dir.clustered():
		err = n.closeStores()
		n.state, n.quorum, n.dispatch = nil, nil, nil
		return false, err
	default:
		err = n.bootstrap()
	}
	if err != nil {
		return false, err
	}
	return true, n.checkCompany(ctx)
}

// checkAge refuses a member's metadata that is older than its logs. Raft relies on
// the entries and votes that such a copy lacks (D8).
func (n *Node) checkAge() error {
	logs := n.cfg.Logs
	if logs == nil || !logs.Clustered() {
		return nil
	}
	if seen, last := logs.SeenIndex(), n.quorum.StoredIndex(); seen > last || !n.dir.clustered() {
		return n.orRejoin(n.dir.refuse(ErrWiped, "it is an older copy: it ends at metadata index %d, and the log directories have seen %d", last, seen))
	}
	return nil
}

// checkCompany probes the other nodes before Raft starts, so that a cloned or foreign
// directory never takes part.
func (n *Node) checkCompany(ctx context.Context) error {
	if !n.reachable() {
		if count := len(n.Image().Nodes()); count > 1 {
			return misfit("%s belongs to a cluster of %d nodes, but the configuration is a lone broker's: "+
				"set controller.quorum.voters, controller.listener.names and listeners as on the other nodes", n.dir.path, count)
		}
		return nil
	}
	if !n.dir.clustered() && len(n.cfg.Broker.Peers()) == 0 {
		return nil
	}
	_, returning := n.Image().Node(n.id)
	n.members.mu.Lock()
	n.members.self.Returning = returning
	n.members.mu.Unlock()
	v, err := n.look(ctx)
	if err != nil {
		return err
	}
	if err := v.dispute(v.brokers(), listenersDiffer); final(err) {
		return err
	}
	return nil
}

func (n *Node) wiped() error { return n.dir.orElsewhere(n.orRejoin(n.dir.wiped(n.cfg.LogDirs))) }

// orRejoin sets the error's remedy to a rejoin, if this node is a member of a cluster.
func (n *Node) orRejoin(e *DirError) *DirError {
	if n.dir.clustered() || n.cfg.Logs != nil && n.cfg.Logs.Clustered() {
		e.Remedy = "mount the right disk; to fetch the metadata from the other nodes and keep the logs, run: touch " + path.Join(n.dir.path, rejoinName)
	}
	return e
}

func (n *Node) open() (err error) {
	n.state, err = state.Open(state.Config{
		FS: n.cfg.FS, Dir: path.Join(n.dir.path, "state"), Logger: n.log, Fatal: n.fatal(), Applied: n.applied,
	})
	if err != nil {
		return n.unreadable(err)
	}
	n.dispatch = startDispatcher(n.state.Image())
	n.quorum, err = quorum.Open(quorum.Config{
		FS: n.cfg.FS, Dir: n.dir.path, ID: serverID(n.id, n.dir.DirectoryID), Machine: watchedMachine{n.state, &n.moved},
		Streams: n.members.streams, Logger: n.log, Fatal: n.fatal(), Limits: n.cfg.Limits,
	})
	if err != nil {
		return n.unreadable(err)
	}
	return nil
}

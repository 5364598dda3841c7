package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/backoff"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const (
	// joinRetryInterval is the pause between two attempts to found or join a cluster.
	joinRetryInterval = 200 * time.Millisecond
	// logRepeatInterval is how often the log repeats a problem that lasts.
	logRepeatInterval = time.Minute
)

// membershipState is a node's state for forming a cluster and keeping its membership.
type membershipState struct {
	began       time.Time
	streams     *raftStreamLayer
	infoChanged chan struct{}   // capacity 1; signals that another node's info has changed
	ctx         context.Context // ends when the node closes or fails
	cancel      context.CancelFunc
	wg          sync.WaitGroup
	founded     bool   // this process created the cluster, and several voters are configured
	seenAtStart uint64 // Logs.SeenIndex when the metadata was opened

	running  atomic.Bool // state, quorum and loop may be used
	joinable atomic.Bool // other nodes may join; set by Node.AllowJoins
	waiting  atomic.Pointer[string]

	// changeLock is a channel used as a lock during a change of the Raft membership. It guards
	// applicants and replacedVoters.
	changeLock chan struct{}
	// applicants has the Raft server id of each joining node that has caught up. The value is true if it is a configured
	// voter.
	applicants map[string]bool
	// replacedVoters is the set of nodes that lost their vote because their metadata directory was replaced.
	replacedVoters map[cluster.BrokerID]bool

	mu            sync.Mutex
	self          nodeInfo
	receivedInfos map[cluster.BrokerID]nodeInfo // from the nodes that have probed this one
	reached       map[cluster.BrokerID]string   // address that last worked
	checked       map[cluster.BrokerID]string   // for each node, the nodeInfo.Process that last passed checkJoiner
	said          ratelimit.Log
}

func (n *Node) initMembers() {
	m := &n.members
	m.began, m.streams = time.Now(), newRaftStreamLayer(n)
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.infoChanged, m.changeLock = make(chan struct{}, 1), make(chan struct{}, 1)
	m.applicants, m.replacedVoters = map[string]bool{}, map[cluster.BrokerID]bool{}
	m.receivedInfos, m.said = map[cluster.BrokerID]nodeInfo{}, ratelimit.Log{
		KindsMax:      maxRememberedNodeInfos,
		ResetWhenFull: true,
	}
	m.reached, m.checked = map[cluster.BrokerID]string{}, map[cluster.BrokerID]string{}
	n.setMeshIdentity(n.dir.ClusterID, n.dir.DirectoryID)
}

// acceptsPeerConnections reports whether other nodes can connect to this one.
func (n *Node) acceptsPeerConnections() bool {
	return n.cfg.Mesh != nil && len(n.cfg.Broker.ControllerListeners)+len(n.cfg.Broker.Peers()) > 0
}

// setMeshIdentity sets the cluster id and directory id that this node sends when a connection opens.
func (n *Node) setMeshIdentity(clusterID string, dir cluster.DirectoryID) {
	if n.cfg.Mesh != nil {
		self := n.cfg.Mesh.Self()
		self.ClusterID, self.Directory = clusterID, dir
		n.cfg.Mesh.SetSelf(self)
	}
}

// serveMembershipCalls fills in this node's info and begins to answer other nodes.
func (n *Node) serveMembershipCalls() {
	n.members.self = n.describeProcess()
	peer.Handle(n.cfg.Mesh, helloMethod, peer.Controller, n.serveNodeInfoExchange)
	peer.Handle(n.cfg.Mesh, joinMethod, peer.Controller, n.serveJoin)
	peer.Handle(n.cfg.Mesh, describeMethod, peer.Controller, n.serveDescribe)
}

// describeProcess returns the parts of this node's info that come from its configuration, with a new process id.
func (n *Node) describeProcess() nodeInfo {
	b := n.cfg.Broker
	if n.cfg.Bound != nil {
		b = n.cfg.Bound()
	}
	c := nodeInfo{
		Process:     cluster.NewUUID().String(),
		InterBroker: b.InterBrokerListener,
		Node: request.Node{
			ID:       n.id,
			Roles:    b.Roles,
			Address:  b.ControllerAddress(),
			Version:  n.cfg.Mesh.Self().Version,
			MaxLevel: image.SupportedFeatures()[image.VersionFeature].Max,
		},
	}
	if len(b.AdminListeners) > 0 {
		c.Node.Admin = b.AdminListeners[0]
	}
	for _, v := range b.Voters {
		c.Voters = append(c.Voters, cluster.BrokerID(v.ID))
	}
	slices.Sort(c.Voters)
	for _, l := range b.AdvertisedListeners {
		c.Listeners = append(c.Listeners, l.Name)
	}
	return c
}

// shouldLog reports whether a message should be logged now. The same message is logged at most once per
// logRepeatInterval.
func (m *membershipState) shouldLog(text string) bool {
	return text != "" && m.said.Allow(text, logRepeatInterval)
}

func (n *Node) warn(text string) {
	if n.members.shouldLog(text) {
		n.log.Warn(text)
	}
}

// Waiting returns a description of what Start is waiting for, or "" if it is not waiting.
func (n *Node) Waiting() string {
	if text := n.members.waiting.Load(); text != nil {
		return *text
	}
	return ""
}

// isPermanent reports whether another attempt cannot help.
func isPermanent(err error) bool {
	var config *ConfigError
	var dir *DirError
	return errors.As(err, &config) || errors.As(err, &dir)
}

// retryStartupStep retries a startup step until it succeeds or fails permanently, and reports what it
// is waiting for. It has no timeout other than ctx, because other nodes may start much later.
func (n *Node) retryStartupStep(ctx context.Context, step func(context.Context) error) error {
	m := &n.members
	defer m.waiting.Store(nil)
	for failures := 0; ; failures++ {
		err := step(ctx)
		if err == nil || isPermanent(err) {
			return err
		}
		text := err.Error()
		m.waiting.Store(&text)
		if time.Since(m.began) >= time.Second && ctx.Err() == nil && m.shouldLog(text) {
			n.log.Info("waiting for the cluster", "reason", text)
		}
		select {
		case <-time.After(backoff.Pause(failures, joinRetryInterval/16, joinRetryInterval)):
		case <-m.infoChanged:
			failures = 0
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-n.failed:
			return n.failErr
		}
	}
}

// closeMembers waits for the change of membership in progress, and allows no other.
func (n *Node) closeMembers() {
	m := &n.members
	m.cancel()
	m.wg.Wait()
	select {
	case m.changeLock <- struct{}{}:
	case <-n.failed:
	}
}

package node

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/force"
	"strandline/metadata/image"
	"strandline/metadata/quorum"
	"strandline/metadata/state"
)

const runOnSurvivorRemedy = "give this command the --config and --set of the surviving node's server, or run it on a node that has its metadata"

// CheckHasMetadata returns a *DirError unless a directory has belonged to a node. Unlike Open, it creates nothing.
func CheckHasMetadata(fs disk.FS, dir string) error {
	if _, err := fs.Stat(path.Join(dir, metaPropertiesFileName)); err != nil {
		return &DirError{
			Dir:    dir,
			Reason: "it has no metadata: " + err.Error(),
			Remedy: runOnSurvivorRemedy,
			Cause:  ErrWiped,
		}
	}
	return nil
}

// ForceQuorum plans to make this node the only voter, without the given nodes, and does so if execute is set. It takes
// the place of Start, and the node must be closed afterwards. Nothing has changed after a *force.RefusedError.
func (n *Node) ForceQuorum(ctx context.Context, without []cluster.BrokerID, execute bool) (*force.Plan, error) {
	preview, stored, err := n.previewWholeLog()
	if err != nil {
		return nil, err
	}
	n.previewed.Store(preview.Image) // the mesh chooses its logins by the image
	survey := force.Survey{
		Broker:  n.cfg.Broker,
		Image:   preview.Image,
		Updated: stored.AppendedAt,
		Without: slices.Compact(slices.Sorted(slices.Values(without))),
	}
	for _, s := range stored.Servers {
		if s.Voter {
			survey.Voters = append(survey.Voters, nodeIDFromServerID(s.ID))
		}
	}
	slices.Sort(survey.Voters)
	survey.Answers = n.inquire(ctx, preview)
	if ctx.Err() != nil {
		return nil, ctx.Err() // an interrupted probe looks like a lost node
	}
	plan, err := survey.Plan(n.cfg.Now())
	if err != nil || !execute {
		return plan, err
	}
	// The marker goes first. Left beside the new quorum, it would keep the only voter from starting.
	if err := n.dir.remove(divergedFileName); err != nil {
		return nil, err
	}
	if err := n.writeForcedQuorum(
		preview.Image,
		serversOfNodes(survey.Without, preview.Image, stored.Servers),
	); err != nil {
		return nil, err
	}
	plan.Executed = true
	return plan, nil
}

// previewWholeLog opens the stores, and returns the metadata as it will be once the whole Raft log is committed.
func (n *Node) previewWholeLog() (_ *state.Preview, stored quorum.StoredLog, err error) {
	switch d := n.dir; {
	case !d.clustered() || n.cfg.Mesh == nil:
		return nil, stored, force.Refuse("node %d is a lone broker, which needs no quorum; start it", n.id)
	case d.rejoinRequested():
		return nil, stored, force.Refuse(
			"%s exists, so the metadata may be partly deleted; run this command on another node, "+
				"or remove that file if you made it and the node has reached no controller since",
			path.Join(d.path, rejoinFileName))
	}
	if err := n.openStores(); err != nil {
		return nil, stored, withRemedyWithoutQuorum(err)
	}
	if err := n.checkNotOlderThanLogs(); err != nil {
		return nil, stored, withRemedyWithoutQuorum(err)
	}
	preview := n.state.Preview()
	if stored, err = n.quorum.ReadLog(preview.Apply); err != nil {
		return nil, stored, withRemedyWithoutQuorum(n.unreadableDirError(err, ""))
	}
	if _, registered := preview.Image.Node(n.id); !registered || len(stored.Servers) == 0 {
		return nil, stored, withRemedyWithoutQuorum(
			n.dir.dirErrorf(ErrWiped, "the node has not finished joining its cluster"),
		)
	}
	return preview, stored, nil
}

// withRemedyWithoutQuorum replaces the advice to rejoin, which needs a controller.
func withRemedyWithoutQuorum(err error) error {
	if e, ok := errors.AsType[*DirError](err); ok && (errors.Is(e, ErrWiped) || errors.Is(e, ErrDamaged)) {
		e.Remedy = "mount the right disk, or run this command on another node and give this one up with --without; " +
			"if no node has sound metadata, recover from the object store (docs/recovery.md)"
	}
	return err
}

// inquire asks at every known address of every node, this one's included. A node without an answer has no entry.
func (n *Node) inquire(ctx context.Context, own *state.Preview) map[cluster.BrokerID]force.Answer {
	// This is longer than helloTimeout, because a slow node that passes for a lost one would be given up.
	ctx, cancel := context.WithTimeout(ctx, peer.ConnectTimeout)
	defer cancel()
	n.members.self = n.describeProcess()
	inquiry := n.localInfo()
	inquiry.Inquiry = true
	places := n.probeTargets()
	for _, node := range own.Image.Nodes() {
		if at := (peer.Endpoint{Node: node.ID, Address: node.Address}); !slices.Contains(places, at) {
			places = append(places, at)
		}
	}
	results := make([]probeResult, len(places))
	peer.AskAll(slices.All(places), func(i int, at peer.Endpoint) {
		to := peer.Endpoint{Node: cluster.NoBroker, Address: at.Address}
		info, err := peer.Query[nodeInfo](ctx, n.cfg.Mesh, to, helloMethod, inquiry)
		results[i] = probeResult{at: at, info: info, err: err}
	})
	answers := map[cluster.BrokerID]force.Answer{}
	for _, result := range results {
		// Of a node's addresses, the one that has told most counts.
		if id, a := result.toAnswer(own.History); id != cluster.NoBroker && a.State > answers[id].State {
			answers[id] = a
		}
	}
	return answers
}

// toAnswer returns which node a probe has met, and what that has shown. own is the history of the asking node's log.
func (p *probeResult) toAnswer(own state.History) (cluster.BrokerID, force.Answer) {
	a := force.Answer{Address: p.at.Address, Controller: cluster.NoBroker}
	if found, foreign := p.otherClusterIdentity(); foreign {
		a.State = force.InOtherCluster
		return found.Node, a
	}
	if failed, ok := errors.AsType[*peer.HandshakeError](p.err); ok {
		a.State, a.Cause = force.RefusesLogin, failed.Cause
		return p.at.Node, a
	}
	info := &p.info
	switch {
	case peer.IsUnserved(p.err):
		a.State = force.Starting
		return p.at.Node, a
	case p.err != nil:
		return p.at.Node, a
	case info.Joining || info.Node.Directory.IsZero():
		a.State = force.Empty
	case info.Position == nil:
		a.State = force.Starting
	default:
		a.State = force.Running
		a.Applied = max(info.Position.History.Applied, info.Position.Seen)
		a.Diverged = own.DivergesFrom(info.Position.History)
	}
	if info.Leader.Address != "" {
		a.Controller = info.Leader.Node
	}
	return info.Node.ID, a
}

// serversOfNodes returns the Raft server ids of all directories that the nodes are known to have had.
func serversOfNodes(ids []cluster.BrokerID, img *image.Image, members []quorum.Server) []string {
	servers := map[string]bool{}
	for _, s := range members {
		if slices.Contains(ids, nodeIDFromServerID(s.ID)) {
			servers[s.ID] = true
		}
	}
	for _, node := range img.Nodes() {
		if slices.Contains(ids, node.ID) {
			servers[serverID(node.ID, node.Directory)] = true
		}
	}
	return slices.Sorted(maps.Keys(servers))
}

// writeForcedQuorum appends the new membership and the command that records it. That command begins a controller epoch,
// so every image accepts it. The first controller then does the rest (controller N18).
func (n *Node) writeForcedQuorum(img *image.Image, givenUp []string) error {
	now := n.cfg.Now()
	return n.quorum.Force(now, func(index, term uint64) ([]byte, error) {
		started := []command.Record{command.ControllerStarted{Node: n.id}}
		return command.Encode(command.Command{
			Level:           img.Level(),
			ControllerEpoch: cluster.ControllerEpoch(term),
			TimeMs:          now.UnixMilli(),
			Records:         append(started, image.ForceRecords(givenUp, index)...),
		})
	})
}

package node

import (
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const stopRivalRemedy = "stop it at once, because both sides can take writes and delete objects"

var errGivenUp = errors.New("a forced quorum has given up the node's metadata")

// givenUpDirectories is a node's image.Image.GivenUpDirectories. Each forced quorum adds to the list, so it also shows
// which of them the node knows of.
type givenUpDirectories []string

func (g givenUpDirectories) has(server string) bool { return slices.Contains(g, server) }

// includes reports whether g's node knows of every forced quorum that other's node does.
func (g givenUpDirectories) includes(other givenUpDirectories) bool {
	return !slices.ContainsFunc(other, func(server string) bool { return !g.has(server) })
}

// excludes reports whether a node must stop on meeting g. Two nodes that were forced without each other both go on,
// because only the operator can choose between them.
func (g givenUpDirectories) excludes(node *nodeInfo) bool {
	return g.has(node.raftServerID()) && g.includes(node.GivenUp)
}

func givenUpReason(witness cluster.BrokerID) string {
	return fmt.Sprintf("`strandline cluster force-quorum` has given this node's metadata up, as node %d reports", witness)
}

func (n *Node) givenUp() givenUpDirectories { return n.Image().GivenUpDirectories() }

// refusesGivenUp reports whether a caller runs on a given-up directory, and warns of it (D11).
func (n *Node) refusesGivenUp(from peer.Identity) bool {
	givenUp := n.givenUp()
	if len(givenUp) == 0 || !givenUp.has(serverID(from.Node, from.Directory)) {
		return false
	}
	n.warn(fmt.Sprintf("node %d runs with metadata that a forced quorum has given up; unless it stops by itself, %s",
		from.Node, stopRivalRemedy))
	return true
}

// stopIfGivenUp fails this running node if another node's list excludes it.
func (n *Node) stopIfGivenUp(witness cluster.BrokerID, theirs givenUpDirectories) error {
	if len(theirs) == 0 {
		return nil
	}
	self := n.localInfo()
	if !theirs.excludes(&self) {
		return nil
	}
	err := n.dir.markDiverged(givenUpReason(witness))
	n.failIfPossible(err)
	return err
}

// missedForcedQuorum reports whether a broker's log directories may hold what was written outside the forced quorum.
// Their indexes cannot show that, because the forced quorum uses the lost indexes again.
func missedForcedQuorum(img *image.Image, id cluster.BrokerID, logDirs []cluster.DirectoryID) bool {
	if len(img.GivenUpDirectories()) == 0 {
		return false
	}
	b, registered := img.Broker(id)
	if !registered || img.IsGivenUp(b) {
		return true
	}
	// An empty replacement may have registered in between.
	return !slices.ContainsFunc(logDirs, func(dir cluster.DirectoryID) bool { return slices.Contains(b.LogDirs, dir) })
}

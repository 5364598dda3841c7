package node

import (
	"errors"
	"fmt"
	"os"
	"path"
	"sync"
	"syscall"

	"strandline/internal/disk"
	"strandline/metadata/state"
)

// restoreRemedy is for a lone broker whose Raft log or snapshot is damaged. The snapshot shares its tables with the
// state through hard links, so one bad block can damage both.
const restoreRemedy = "restore this directory from a backup, even an old one (docs/restoring-disks.md); without one, recover from the object store (docs/recovery.md)"

func (n *Node) stateDir() string { return path.Join(n.dir.path, "state") }

// rebuildRemedy is for a lone broker whose state is damaged.
func (n *Node) rebuildRemedy() string {
	return fmt.Sprintf(
		"the next start rebuilds the state from the Raft log and its snapshot if you run: mv %[1]s %[1]s.damaged",
		n.stateDir())
}

// unreadableDirError wraps an error about the directory's contents in a *DirError. If they are damaged, a lone broker
// gets loneRemedy, and a member of a cluster is told to rejoin.
func (n *Node) unreadableDirError(err error, loneRemedy string) *DirError {
	switch {
	case errors.Is(err, state.ErrNewerFormat):
		return n.dir.dirErrorf(errors.Join(ErrNewerFormat, err), "%v", err)
	case disk.IsNoSpace(err),
		disk.IsOutOfDescriptors(err),
		errors.Is(err, os.ErrPermission),
		errors.Is(err, syscall.EROFS):
		return n.dir.dirErrorf(err, "%v", err) // nothing is damaged
	}
	e := n.dir.dirErrorf(errors.Join(ErrDamaged, err), "%v", err)
	e.Remedy = loneRemedy
	return n.withRejoinRemedy(e)
}

// stateFatalHandler is fatalHandler with the remedy for damage. A start reads only a part of the state, so a command
// can be the first to meet it.
func (n *Node) stateFatalHandler() func(error) {
	fatal := n.fatalHandler()
	if fatal == nil {
		return nil
	}
	return func(err error) {
		if state.IsDamage(err) {
			err = n.unreadableDirError(err, n.rebuildRemedy())
		}
		fatal(err)
	}
}

// stateDamageHandler returns a callback that logs the remedy once, for damage that only fails reads.
func (n *Node) stateDamageHandler() func(error) {
	var once sync.Once
	return func(err error) {
		if !n.members.running.Load() {
			return // the start fails, and its error has the remedy
		}
		once.Do(func() {
			remedy := n.unreadableDirError(err, n.rebuildRemedy()).Remedy
			n.log.Error("the metadata state is damaged", "err", err, "remedy", "stop this node; "+remedy)
		})
	}
}

package quorum

import (
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// Machine is the Raft state machine to which committed commands are applied.
type Machine interface {
	// Apply takes a committed command. It is called from one goroutine, in the order of the indexes,
	// which have gaps. It is called again for commands that the machine has applied, after a
	// restart; it must ignore them. The caller owns data. The return value is the proposal's answer.
	Apply(index, term uint64, data []byte) any

	// Checkpoint writes a durable copy of the state to the new directory dir, and returns the index of the last command
	// in the copy. On return, the live state is also durable up to that index. It runs concurrently with Apply.
	Checkpoint(dir string) (applied uint64, err error)

	// Restore replaces the state by the copy in dir, durably, leaving dir as
	// it is. It runs on Apply's goroutine, or before Start on the caller's.
	Restore(dir string) error

	// Applied is the index of the last command applied.
	Applied() uint64
}

// fsm adapts a Machine to raft.FSM.
type fsm struct{ machine Machine }

var _ raft.ConfigurationStore = (*fsm)(nil)

// StoreConfiguration makes Raft count a change of membership as applied. Without it,
// Raft refuses snapshots until the next command.
func (f *fsm) StoreConfiguration(uint64, raft.Configuration) {}

func (f *fsm) Apply(l *raft.Log) any { return f.machine.Apply(l.Index, l.Term, l.Data) }

func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return &fsmSnapshot{machine: f.machine}, nil }

// Restore restores from the snapshot's checkpoint folder, and does not read rc's bytes.
func (f *fsm) Restore(rc io.ReadCloser) error {
	inner := rc
	for {
		if r, ok := inner.(*snapshotReader); ok {
			if f.machine.Applied() > r.checkpointed {
				return nil // a repeated snapshot must not take the state back
			}
			return f.machine.Restore(r.dir)
		}
		w, ok := inner.(raft.ReadCloserWrapper)
		if !ok {
			return fmt.Errorf("snapshot of a foreign kind: %T", inner)
		}
		inner = w.WrappedReadCloser()
	}
}

// fsmSnapshot creates its checkpoint only when Raft calls Persist. The checkpoint may therefore
// include commands after the snapshot's index, which the Machine ignores when they are replayed.
type fsmSnapshot struct{ machine Machine }

func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	k, ok := sink.(*snapshotSink)
	if !ok {
		return fmt.Errorf("snapshot sink of a foreign kind: %T", sink)
	}
	return k.fromCheckpoint(s.machine.Checkpoint)
}

func (s *fsmSnapshot) Release() {}

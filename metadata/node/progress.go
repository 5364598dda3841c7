package node

import (
	"context"
	"fmt"
	"sync"

	"strandline/metadata/quorum"
)

// broadcast wakes any number of waiters. The zero value is ready for use.
type broadcast struct {
	mu sync.Mutex
	c  chan struct{}
}

// next returns a channel that the next wake closes.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c == nil {
		b.c = make(chan struct{})
	}
	return b.c
}

func (b *broadcast) wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c != nil {
		close(b.c)
		b.c = nil
	}
}

// notifyingStateMachine wraps the Raft state machine to wake waiters whenever the applied index advances, even if the
// command changed nothing.
type notifyingStateMachine struct {
	quorum.Machine
	moved *broadcast
}

func (m notifyingStateMachine) Apply(index, term uint64, data []byte) any {
	defer m.moved.wake()
	return m.Machine.Apply(index, term, data)
}

func (m notifyingStateMachine) Restore(dir string) error {
	defer m.moved.wake()
	return m.Machine.Restore(dir)
}

// awaitApplied waits until the local image and catalog have reached index.
func (n *Node) awaitApplied(ctx context.Context, index uint64) error {
	for {
		moved := n.indexAdvanced.next()
		if n.state.Applied() >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("the metadata of node %d lags behind the controller: %w", n.id, ctx.Err())
		case <-n.forwardingStopped:
			return quorum.ErrClosed
		case <-n.failed:
			return n.failErr
		}
	}
}

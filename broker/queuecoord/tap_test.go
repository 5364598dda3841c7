package queuecoord

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/disk"
)

// hungFile is on a disk that hangs until the channel is closed.
type hungFile struct {
	disk.File
	mended chan struct{}
}

func (f hungFile) Close() error {
	<-f.mended
	return nil
}

// leaderQueues and the metadata's subscriber wait for a partitionReader's lock.
func TestAHungDiskDoesNotHoldTheLockOfATap(t *testing.T) {
	for name, tier := range map[string]partition.Tier{"a local page": partition.Local, "a kept remote page": partition.Remote} {
		synctest.Test(t, func(t *testing.T) {
			file, closed := hungFile{mended: make(chan struct{})}, false
			regions := []disk.Region{{Handle: disk.NewHandle(file, func(error) { closed = true })}}
			tap := &tap{q: &Queues{ctx: t.Context()}}
			go func() {
				tap.putBack(&page{Span: queue.Span{End: 1}, read: partition.ReadResult{Tier: tier, Regions: regions}})
				tap.hear(reply{err: partition.ErrNotLeader})
			}()
			synctest.Wait()
			free := tap.mu.TryLock()
			if free {
				tap.mu.Unlock()
			}
			close(file.mended)
			synctest.Wait()
			require.True(t, free, name)
			require.True(t, closed, name)
		})
	}
}

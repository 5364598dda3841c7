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
	repaired chan struct{}
}

func (f hungFile) Close() error {
	<-f.repaired
	return nil
}

// leaderQueues and the metadata's subscriber wait for a partitionReader's lock.
func TestAHungDiskDoesNotHoldTheLockOfAReader(t *testing.T) {
	for name, tier := range map[string]partition.Tier{
		"a local page":       partition.Local,
		"a kept remote page": partition.Remote,
	} {
		synctest.Test(t, func(t *testing.T) {
			file, closed := hungFile{repaired: make(chan struct{})}, false
			regions := []disk.Region{{Handle: disk.NewHandle(file, func(error) { closed = true })}}
			reader := &partitionReader{q: &Queues{ctx: t.Context()}}
			go func() {
				reader.cacheOrReleaseRead(&indexedRead{
					OffsetRange: queue.OffsetRange{End: 1},
					read:        partition.ReadResult{Tier: tier, Regions: regions},
				})
				reader.applyReply(reply{err: partition.ErrNotLeader})
			}()
			synctest.Wait()
			free := reader.mu.TryLock()
			if free {
				reader.mu.Unlock()
			}
			close(file.repaired)
			synctest.Wait()
			require.True(t, free, name)
			require.True(t, closed, name)
		})
	}
}

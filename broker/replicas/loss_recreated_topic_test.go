package replicas

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
)

// The power fails at each disk call with which a broker replaces a deleted topic by its namesake.
func TestATopicThatIsCreatedAgainHasLostNoFolder(t *testing.T) {
	for _, whileDown := range []bool{false, true} {
		t.Run(fmt.Sprint("while down: ", whileDown), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := disktest.NewCrash(1)
				n, tp := withPeer(t, fs)
				n.stop()
				var mu sync.Mutex
				var crashes []*disktest.Crash
				watched := disktest.NewFault(fs, func(op disktest.Op) error {
					mu.Lock()
					defer mu.Unlock()
					if op.Kind.Mutates() {
						crashes = append(crashes, fs.Clone(nil))
					}
					return nil
				})
				if !whileDown {
					n = n.next(watched)
					n.activate()
				}
				n.ctl.apply(command.TopicDeleted{Topic: tp.Topic})
				topic := n.ctl.create("t", 1, nil)
				if whileDown {
					n = n.next(watched)
					n.activate()
				}
				synctest.Wait()
				n.produce(topic, 0, 1)
				n.stop()
				for i, crash := range crashes {
					after := n.next(crash)
					require.NotContains(t, after.log.String(), folderGoneMessage, "call %d", i)
					after.kill()
				}
				require.NoError(t, fs.RemoveAll(oneDir+"/t-0"))
				require.Contains(t, n.next(fs).log.String(), folderGoneMessage, "a real loss is still reported")
			})
		})
	}
}

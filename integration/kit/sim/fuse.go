package sim

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/internal/disk/disktest"
)

// fuse ends a process between two disk calls. Those take no fake time, so a kill by the
// clock alone would only ever meet an idle broker.
type fuse struct {
	kind    chaos.Kind
	waitMax time.Duration
	lights  func(disktest.Op) bool // picks the call that starts the count
	lit     atomic.Bool
	calls   atomic.Int64
}

func newFuse(fault chaos.Fault, rng *rand.Rand) *fuse {
	f := &fuse{kind: fault.Kind, waitMax: 300 * time.Millisecond}
	f.calls.Store(1 + rng.Int64N(8<<rng.IntN(3)))
	first := []disktest.OpKind{disktest.OpWriteAt, disktest.OpSyncData, disktest.OpCreate, disktest.OpRename}[rng.IntN(4)]
	f.lights = func(op disktest.Op) bool { return op.Kind == first }
	if fault.Topic != "" {
		f.waitMax = 2 * time.Second
		f.lights = func(op disktest.Op) bool {
			destroys := op.Kind == disktest.OpTruncate || op.Kind == disktest.OpRename || op.Kind == disktest.OpRemove
			return destroys && strings.HasSuffix(op.Name, ".log") && strings.Contains(op.Name, "/"+fault.Topic+"-")
		}
	}
	return f
}

// endsAt counts a call that changes the disk.
func (f *fuse) endsAt(op disktest.Op) bool {
	if f.lights(op) {
		f.lit.Store(true)
	}
	return f.lit.Load() && f.calls.Add(-1) == 0
}

// burn waits until the fuse has ended the process, or has taken too long.
func (p *process) burn(f *fuse) {
	p.fuse.Store(f)
	select {
	case <-p.dead:
	case <-time.After(f.waitMax):
	}
}

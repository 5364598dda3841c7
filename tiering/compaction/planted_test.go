package compaction

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/planted"
)

func plant(t *testing.T, bug planted.Bug) {
	if !planted.Built {
		t.Attr("form", "long") // as kit.OnlyLong
		t.Skip("needs -tags planted: make test-nightly")
	}
	planted.Set(bug)
	t.Cleanup(func() { planted.Set("") })
}

func TestPlantedEarlyPurgeRevivesAKey(t *testing.T) {
	plant(t, planted.PurgeTombstoneEarly)
	inWorld(t, func(w *world) {
		w.object(values("a", 60)...)
		w.object("a0")
		w.start()
		time.Sleep(time.Minute) // of synctest
		require.ErrorContains(w.t, w.check(), `key "a0" is back`)
	})
}

func TestPlantedDeposedLeaderSwaps(t *testing.T) {
	plant(t, planted.SwapByDeposedLeader)
	inWorld(t, func(w *world) {
		w.start()
		w.pass(time.Second)
		w.replica.SetLeader(2, true)
		w.replica.SetLeader(2, false)
		w.pass(2 * time.Second)
		w.object(append(values("a", 10), values("a", 10)...)...)
		w.pass(time.Minute)
		require.EqualValues(w.t, 1, w.live()[0].StartEpoch)
	})
}

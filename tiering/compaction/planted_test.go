package compaction

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/planted"
)

// withBug runs the calling test again in a process that has a deliberate bug. Only there does it call test.
func withBug(t *testing.T, bug string, test func(w *world)) {
	if os.Getenv(planted.Variable) == bug {
		inWorld(t, test)
		return
	}
	child := exec.CommandContext(t.Context(), planted.Build(t), "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), planted.Variable+"="+bug)
	output, err := child.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Contains(t, string(output), "--- PASS: "+t.Name())
}

func TestPlantedEarlyPurgeRevivesAKey(t *testing.T) {
	withBug(t, "purge-tombstone-early", func(w *world) {
		w.object(values("a", 60)...)
		w.object("a0")
		w.start()
		time.Sleep(time.Minute) // of synctest
		require.ErrorContains(w.t, w.check(), `key "a0" is back`)
	})
}

func TestPlantedDeposedLeaderSwaps(t *testing.T) {
	withBug(t, "swap-by-deposed-leader", func(w *world) {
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

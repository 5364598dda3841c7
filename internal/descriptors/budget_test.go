package descriptors

import (
	"bytes"
	"log/slog"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/metadata/config"
)

func budget(t *testing.T, total int, settings map[string]string) *Budget {
	b, _, err := config.ParseBroker(settings)
	require.NoError(t, err)
	budget := New(total, int(b.OffsetsTopic.Partitions)+int(b.Transactions.Partitions), int(b.ReplicasMax))
	budget.lowestFree = func() int { return 0 }
	return budget
}

// The manual has this table.
func TestStatedLimit(t *testing.T) {
	for total, want := range map[int]int{256: 128, 1024: 764, 2000: 1740, 4096: 3804, 20000: 19211, 65536: 63324, 524288: 515996} {
		require.Equal(t, want, budget(t, total, nil).StatedLimit(), total)
	}
	set := budget(t, 2000, map[string]string{"broker.replicas.max": "5000"})
	set.SetClients(1000)
	require.Equal(t, []int{5000, 5000}, []int{set.StatedLimit(), set.CurrentLimit()})
}

func TestSharesFitAtEveryFill(t *testing.T) {
	for _, total := range []int{1024, 2000, 20000, 65536} {
		for _, clients := range []int{0, 20, total / 10, total / 2} {
			b := budget(t, total, nil)
			b.SetPeers(2)
			b.SetClients(clients)
			require.LessOrEqual(t, b.CurrentLimit(), b.StatedLimit())
			for range b.CurrentLimit() + b.internal {
				require.True(t, b.OpenReplica(false) == nil)
			}
			require.True(t, b.AdmitsClient(), "a broker at its limit keeps its %d clients of %d, and takes more", clients, total)
			for b.OpenReplica(false) == nil {
				require.True(t, int(b.replicas.Load())+b.ClientsMax()+2*b.Handles() <= b.shared())
			}
			require.Zero(t, b.ReplicasLeft())
			require.Greater(t, b.ClientsMax(), b.least())
			require.NoError(t, b.OpenReplica(true))
		}
	}
}

func TestReserveIsKeptFromLogsAndClients(t *testing.T) {
	b := budget(t, 2000, nil)
	files, name := b.Guard(disk.OS()), t.TempDir()+"/file"
	b.lowestFree = func() int { return 2000 - 32 }
	for _, open := range []func(string) (disk.File, error){files.Create, files.Open, files.OpenReadOnly} {
		_, err := open(name)
		require.True(t, disk.NoDescriptor(err), err)
	}
	require.NoFileExists(t, name)
	require.True(t, b.AdmitsClient(), "the first few")
	b.SetClients(b.least())
	require.False(t, b.AdmitsClient())
	require.Less(t, b.least()+b.Arrivals()+b.AdminSockets(), b.reserve)

	b.lowestFree = func() int { return 2000 - 33 }
	f, err := files.Create(name)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	require.True(t, b.AdmitsClient())
}

func TestLowestFreeIsTheNextDescriptor(t *testing.T) {
	next := lowestFree()
	f, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer f.Close()
	require.EqualValues(t, next, f.Fd())
	require.Greater(t, lowestFree(), next)
	require.Greater(t, OfProcess(), next)
}

func TestWarningsOfAShortage(t *testing.T) {
	warnings := func(total, override int) string {
		var log bytes.Buffer
		New(total, 100, override).WarnOfShortage(slog.New(slog.NewTextHandler(&log, nil)))
		return log.String()
	}
	require.Empty(t, warnings(Few, 0))
	require.Contains(t, warnings(Few-1, 0), "few file descriptors")
	require.Contains(t, warnings(Few, Few), "lower broker.replicas.max")
}

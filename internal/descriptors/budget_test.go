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
	budget := New(total, int(b.ReplicasMax))
	budget.lowestFree = func() int { return 0 }
	return budget
}

// The manual has this table.
func TestLimits(t *testing.T) {
	for total, want := range map[int][2]int{
		1024:   {8192, 602},
		4096:   {32768, 2870},
		10000:  {80000, 7191},
		65536:  {524288, 52290},
		524288: {4194304, 453250},
	} {
		b := budget(t, total, nil)
		b.SetPeers(2, 1)
		require.Equal(t, want, [2]int{b.ReplicaLimit(), b.WritersMax(0)}, total)
	}
	require.Equal(t, 5000, budget(t, 2000, map[string]string{"broker.replicas.max": "5000"}).ReplicaLimit())
}

func TestFurtherFetchersTakeDescriptorsFromClients(t *testing.T) {
	b := budget(t, 4096, nil)
	b.SetPeers(5, 1)
	before := b.ClientsMax()
	b.SetPeers(5, 4)
	require.Equal(t, before-5*2*3, b.ClientsMax())
}

func TestFewDescriptorsAllowFewFetchers(t *testing.T) {
	for _, c := range []struct{ total, peers, want int }{{256, 2, 1}, {1024, 5, 11}, {1024, 9, 1}, {1024, 0, 113}} {
		require.Equal(t, c.want, budget(t, c.total, nil).FetchersMax(c.peers), c)
	}
}

func TestSharesFitAtEveryFill(t *testing.T) {
	for _, total := range []int{256, 1024, 2000, 20000, 65536} {
		b := budget(t, total, nil)
		b.SetPeers(2, 1)
		lent := disk.EvictedOpenFilesPerSlot * b.ReadHandlesMax()
		for _, clients := range []int{0, 20, total / 10, b.ClientsMax()} {
			b.SetClients(clients)
			require.LessOrEqual(t, clients+b.ReadHandlesMax()+lent+b.WritersMax(lent), b.availableForLogsAndClients(),
				"%d clients of %d", clients, total)
			require.Equal(t, clients < b.ClientsMax(), b.AdmitsClient())
		}
		b.SetClients(0)
		held := b.WritersMax(0) // a response holds every file that was being written
		require.LessOrEqual(t, held+b.ReadHandlesMax()+b.WritersMax(held), b.availableForLogsAndClients())
		require.Positive(t, b.WritersMax(total))
	}
}

func TestReserveIsKeptFromLogsAndClients(t *testing.T) {
	b := budget(t, 2000, nil)
	files, name := b.GuardFS(disk.OS()), t.TempDir()+"/file"
	b.lowestFree = func() int { return 2000 - 32 }
	for _, open := range []func(string) (disk.File, error){files.Create, files.Open, files.OpenReadOnly} {
		_, err := open(name)
		require.True(t, disk.IsOutOfDescriptors(err), err)
	}
	require.NoFileExists(t, name)
	require.True(t, b.AdmitsClient(), "the first few")
	b.SetClients(b.guaranteedSockets())
	require.False(t, b.AdmitsClient())
	require.Less(t, b.guaranteedSockets()+b.PendingConnsMax()+b.AdminSocketsMax(), b.reserve)

	b.lowestFree = func() int { return 2000 - 33 }
	f, err := files.Create(name)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	require.True(t, b.AdmitsClient())
}

func TestLowestFreeIsTheNextDescriptor(t *testing.T) {
	next := lowestFreeDescriptor()
	f, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer f.Close()
	require.EqualValues(t, next, f.Fd())
	require.Greater(t, lowestFreeDescriptor(), next)
	require.Greater(t, ProcessLimit(), next)
}

func TestWarningsOfAShortage(t *testing.T) {
	warnings := func(total int) string {
		var log bytes.Buffer
		require.NoError(t, New(total, 0).CheckTotal(slog.New(slog.NewTextHandler(&log, nil))))
		return log.String()
	}
	require.Empty(t, warnings(512))
	require.Contains(t, warnings(511), "ulimit -n")
	require.Contains(t, warnings(128), "few file descriptors")
	require.ErrorContains(t, New(127, 0).CheckTotal(slog.New(slog.DiscardHandler)), "ulimit -n")
}

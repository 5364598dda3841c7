package sweep

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
)

func manifestWithRuns(sequence uint64, runs ...string) *manifest.Manifest {
	m := &manifest.Manifest{Version: manifest.Version{Sequence: sequence}}
	for _, key := range runs {
		m.Runs = append(m.Runs, manifest.RunRef{Key: key})
	}
	return m
}

// A run holds the only list of its objects.
func TestARunStaysWhileAProtectedManifestListsIt(t *testing.T) {
	first, second, third := manifestWithRuns(1, "a", "b"), manifestWithRuns(2, "b", "c"), manifestWithRuns(3, "c")
	var h manifestHistory
	h.add("1", first, nil, time.Unix(1, 0))
	h.add("2", second, first, time.Unix(2, 0))
	h.add("3", third, second, time.Unix(3, 0))
	h.setContent(first, "z")
	for windowStart, want := range map[int64][]string{1: nil, 2: {"1", "a"}, 3: {"1", "2", "a", "b"}} {
		require.Equal(t, want, h.obsoleteKeys(h.oldestProtected(time.Unix(windowStart, 0))))
	}
}

func TestAListedManifestIsNeverOlderThanTheStoreProves(t *testing.T) {
	now, storeNow := time.Unix(1000, 0), time.Unix(5000, 0)
	for name, c := range map[string]struct {
		modified, storeNow time.Time
		age                time.Duration
	}{
		"both times are known":  {storeNow.Add(-time.Minute), storeNow, time.Minute - modTimePrecision},
		"no time of the object": {time.Time{}, storeNow, 0},
		"no time of the store":  {storeNow, time.Time{}, 0},
	} {
		h := manifestHistoryFromListing([]manifest.ListedManifest{{Modified: c.modified}}, c.storeNow, now)
		require.Equal(t, c.age, now.Sub(h.manifests[0].since), name)
	}
}

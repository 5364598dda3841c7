package history_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/history"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/manifest"
	"strandline/tiering/recovery"
	"strandline/tiering/segmentobject"
)

func TestAPastTopicEndsAtTheFirstLaterRecordWhateverTheManifestsList(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := inventorytest.NewSource(t)
		live := []manifest.Segment{s.Stamped(0, 90, 9000)}
		s.Write(s.ManifestOf(1, 100, live...))
		live = append(live, s.Stamped(1, 490, 9000)) // uploaded in time, but listed later
		var later []int64
		sequence := uint64(1)
		for upload := range int64(6) {
			timestamps := make([]int64, 1+random.IntN(15))
			for i := range timestamps {
				timestamps[i] = 470 + random.Int64N(32)
			}
			live = append(live, s.Stamped(cluster.Offset(2+len(later)), 600+upload, timestamps...))
			live = live[random.IntN(len(live)):]
			later = append(later, timestamps...)
			if random.IntN(2) == 0 {
				sequence++
				s.Write(s.ManifestOf(sequence, 600+upload, live...))
			}
		}
		end := cluster.Offset(2 + slices.Index(append(later, 501), 501))
		p := readPast(s, history.PastRequest{AsOfMs: 500})
		require.Equal(t, []history.OffsetRange{{0, end}}, p.Ranges(), seed)
		require.Equal(t, history.OffsetRange{1, end}, p.ByTimestamp, seed)
		require.Equal(t, slices.Contains(later, 501), p.ReachesTime, seed)
		require.Empty(t, p.Losses, seed)
		require.Equal(t, []history.OffsetRange{{0, 1}}, readUploaded(s, 500, 0).Ranges(), seed)

		s.Write(s.ManifestOf(sequence+1, 700, live...))
		p = readPast(s, history.PastRequest{AsOfMs: 500, UntilMs: math.MaxInt64})
		require.Equal(t, []history.OffsetRange{{0, cluster.Offset(2 + len(later))}}, p.Ranges(), seed)
		require.Len(t, keysOfPast(p), 8, seed)
		require.Equal(t, p.ByTimestamp.From, p.ByTimestamp.To, seed)
	}
}

func keysOfPast(p *history.PastPartition) (keys []string) {
	for _, s := range p.Objects {
		keys = append(keys, s.Key)
	}
	return keys
}

func TestAPastTopicIsCutInAnyChunkOfAnObject(t *testing.T) {
	s := inventorytest.NewSource(t)
	var timestamps []int64
	for i := range int64(600) {
		timestamps = append(timestamps, i+1)
	}
	s.Write(s.ManifestOf(1, 900, s.Stamped(0, 900, timestamps...)))
	for _, end := range []cluster.Offset{1, 259, 260, 261, 264, 400, 599, 600} {
		require.Equal(t, []history.OffsetRange{{0, end}}, readPast(s, history.PastRequest{AsOfMs: int64(end)}).Ranges())
	}
}

func TestAPastTopicPrefersUploadsToTheirCompactedForm(t *testing.T) {
	s := inventorytest.NewSource(t)
	first, second := s.Stamped(0, 600, 10, 20), s.Stamped(2, 600, 30, 550)
	compacted := s.Build(segmentobject.Source{Imported: true, Created: time.UnixMilli(650)}, []int64{10, 20, 30, 550})
	m := s.ManifestOf(1, 700, compacted)
	m.Generation = 1
	m.Floor = 4
	s.Write(m)
	p := readPast(s, history.PastRequest{AsOfMs: 500})
	require.Equal(t, []string{first.Key, second.Key}, keysOfPast(p))
	require.Empty(t, p.Losses)
	require.Empty(t, readPast(s, history.PastRequest{AsOfMs: 5}).Losses, "the partition was empty")

	require.NoError(t, s.Writer.Store.Delete(t.Context(), second.Key))
	p = readPast(s, history.PastRequest{AsOfMs: 500})
	require.Equal(t, []string{first.Key, compacted.Key}, keysOfPast(p))
	require.ErrorContains(t, p.Losses[0], "from offsets 2 to 2")
}

func TestAPastTopicTakesAnErasureForTheUpload(t *testing.T) {
	s := inventorytest.NewSource(t)
	expired := s.Erase(s.Stamped(0, 600, 10, 20), 0, 640, 10)
	live := s.Erase(s.Stamped(2, 600, 30, 40), 0, 650, 30)
	m := s.ManifestOf(1, 700, live)
	m.Generation = 2
	m.Floor = 4
	s.Write(m)
	for _, r := range []history.PastRequest{{AsOfMs: 500}, {AsOfMs: 15, UntilMs: 700}} {
		p := readPast(s, r)
		require.Equal(t, []string{expired.Key, live.Key}, keysOfPast(p))
		require.Empty(t, p.Losses)
		require.False(t, p.CompactedLater)
	}
}

func TestAMissingUploadIsALossOnlyIfItHeldEarlierWrites(t *testing.T) {
	s := inventorytest.NewSource(t)
	first, gone, last := s.Stamped(0, 90, 10), s.Stamped(1, 600, 300), s.Stamped(2, 600, 400)
	s.Write(s.ManifestOf(1, 100, first))
	s.Write(s.ManifestOf(2, 700, first, gone, last))
	require.NoError(t, s.Writer.Store.Delete(t.Context(), gone.Key))
	require.Empty(t, readPast(s, history.PastRequest{AsOfMs: 200}).Losses)
	p := readPast(s, history.PastRequest{AsOfMs: 500})
	require.Equal(t, []history.OffsetRange{{0, 1}, {2, 3}}, p.Ranges())
	require.Len(t, p.Losses, 1)

	s.Stamped(1, 800, 300) // a repair
	p = readPast(s, history.PastRequest{AsOfMs: 500})
	require.Equal(t, []history.OffsetRange{{0, 3}}, p.Ranges())
	require.Empty(t, p.Losses)
}

func TestUploadsThatExpiredBeforeTheFirstManifestAreListedAndReturn(t *testing.T) {
	s := inventorytest.NewSource(t)
	s.Stamped(0, 600, 300, 400)
	m := s.ManifestOf(1, 700, s.Stamped(2, 650, 620))
	m.LeaderEpoch = 3
	s.Write(m)
	all, err := recovery.ReadHistories(t.Context(), s.Writer, "t")
	require.NoError(t, err)
	require.Equal(t, []history.StartMove{{700, history.OffsetRange{0, 2}}}, all[0].Partitions[0].Moves)
	for _, r := range []history.PastRequest{{AsOfMs: 699}, {AsOfMs: 200, UntilMs: 700}} {
		p := readPast(s, r)
		require.Equal(t, []history.OffsetRange{{0, 3}}, p.Ranges())
		require.Empty(t, p.Losses)
	}
}

// H2.
func TestAPastTopicThatEndsBeforeItsBasisIsALoss(t *testing.T) {
	s := inventorytest.NewSource(t)
	first := s.Stamped(0, 600, 10, 20)
	s.Basis = 6
	s.Write(s.ManifestOf(1, 700, first, s.Stamped(2, 600, 30, 40), s.Stamped(4, 600, 50, 60)))
	for asOfMs, losses := range map[int64]int{20: 0, 30: 1, 50: 1, 60: 0, 800: 0} {
		require.Len(t, readPast(s, history.PastRequest{AsOfMs: asOfMs}).Losses, losses, asOfMs)
	}
}

package attach

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/location"
	"strandline/tiering/objstore/mem"
)

// withBranch runs a test on a branch that has inherited three objects, with the offsets 0 to 29.
func withBranch(t *testing.T, test func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, 3)
		p.f.cfg.Logger = slog.New(slog.DiscardHandler)
		p.f.cfg.CatchUp = func(context.Context) error { return nil }
		test(t, p)
	})
}

// trimSource writes a manifest of a source that has grown to offset 100, and starts at the given offset.
func (p *pair) trimSource(start cluster.Offset) {
	for p.uploads < 10 {
		p.upload()
	}
	m := *p.latest
	m.Sequence++
	m.LogStart = start
	m.LiveStart = start - start%10
	m.RemoteEnd = 100
	var err error
	p.latest, err = p.f.writer().Write(p.t.Context(), nil, m, p.liveAfter)
	require.NoError(p.t, err)
}

// logStartAfterMiss returns the branch's log start offset after a reader has missed the object that ends at an offset.
func (p *pair) logStartAfterMiss(end cluster.Offset) cluster.Offset {
	p.f.skipExpired(p.t.Context(), p.tp, end)
	sum, _ := p.catalog.Summary(p.tp)
	return sum.LogStart
}

func TestABranchSkipsOnlyWhatItsSourceHasExpired(t *testing.T) {
	withBranch(t, func(t *testing.T, p *pair) {
		p.trimSource(9)
		require.Zero(t, p.logStartAfterMiss(10), "the source still needs the object")
		p.trimSource(10)
		require.EqualValues(t, 10, p.logStartAfterMiss(10))
		p.trimSource(25)
		require.EqualValues(t, 25, p.logStartAfterMiss(20))

		requests := len(p.catalog.Requests())
		require.EqualValues(t, 25, p.logStartAfterMiss(20))
		require.Len(t, p.catalog.Requests(), requests)
	})
}

func TestABranchNeverSkipsItsOwnRecords(t *testing.T) {
	withBranch(t, func(t *testing.T, p *pair) {
		p.trimSource(31)
		require.EqualValues(t, 30, p.logStartAfterMiss(10))
	})
	withBranch(t, func(t *testing.T, p *pair) {
		p.latest.Deleted = true
		p.trimSource(0)
		require.EqualValues(t, 30, p.logStartAfterMiss(10))
	})
}

func TestABranchTrustsMissingManifestsOnlyInItsSourcesStore(t *testing.T) {
	withBranch(t, func(t *testing.T, p *pair) {
		mountStoreOf := func(locationID string) {
			p.store.Store = mem.New()
			_, err := location.NewOwnership(location.OwnershipConfig{
				Store:     p.store,
				ClusterID: "source",
				Expected:  func() string { return locationID },
			}).Check(t.Context())
			require.NoError(t, err)
		}
		p.store.Store = mem.New()
		require.Zero(t, p.logStartAfterMiss(10), "an empty mount point")
		mountStoreOf("other")
		require.Zero(t, p.logStartAfterMiss(10), "another cluster's store")
		mountStoreOf(p.img.AttachedLocation())
		require.EqualValues(t, 30, p.logStartAfterMiss(10), "the source has deleted the topic")
	})
}

func TestABranchSkipsNothingWithStaleMetadata(t *testing.T) {
	withBranch(t, func(t *testing.T, p *pair) {
		p.f.cfg.CatchUp = func(context.Context) error { return errors.New("no controller") }
		p.trimSource(10)
		require.Zero(t, p.logStartAfterMiss(10))
	})
}

func TestABranchSkipsToTheSourcesFirstObject(t *testing.T) {
	withBranch(t, func(t *testing.T, p *pair) {
		m := *p.latest
		m.Sequence++
		m.LiveStart = 10
		_, err := p.f.writer().Write(t.Context(), nil, m, p.liveAfter)
		require.NoError(t, err)
		require.EqualValues(t, 10, p.logStartAfterMiss(10))
	})
}

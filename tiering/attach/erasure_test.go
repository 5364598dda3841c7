package attach

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/erasure"
)

// inBranchAndView runs a test on a branch and on a frozen partition. Each lists objects of ten records from offset 0 on.
func inBranchAndView(t *testing.T, objects int, test func(t *testing.T, p *pair)) {
	for _, mode := range []config.AttachMode{config.AttachBranch, config.AttachFrozen} {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPairInMode(t, mode, objects)
				p.f.cfg.Logger = slog.New(slog.DiscardHandler)
				p.f.cfg.CatchUp = func(context.Context) error { return nil }
				p.f.cfg.Now = time.Now
				test(t, p)
			})
		})
	}
}

// rename gives one of the source's objects another id.
func (p *pair) rename(i int, id cluster.SegmentID) {
	s := &p.live[i]
	s.ID = id
	s.Key = p.f.writer().Layout.SegmentKey(p.tp, s.Base, id)
	p.generation++
}

// erase removes some records from one of the source's objects.
func (p *pair) erase(i int, records int64) {
	p.rename(i, erasure.NewOutputID(p.live[i].ID))
	p.live[i].Object.Rewritten = true
	p.live[i].Object.RecordCount -= records
}

func (p *pair) listedKeys() (keys []string) {
	_, segments, err := p.catalog.Snapshot(p.tp, 0)
	require.NoError(p.t, err)
	for _, s := range segments {
		keys = append(keys, s.Key)
	}
	return keys
}

// keysAfterMiss returns the partition's objects after a reader has missed the one that ends at an offset.
func (p *pair) keysAfterMiss(end cluster.Offset) []string {
	require.NoError(p.t, p.f.Refresh(p.t.Context(), p.tp, end))
	return p.listedKeys()
}

func TestOnlyAMissedObjectGivesWayToItsErasedCopy(t *testing.T) {
	inBranchAndView(t, 3, func(t *testing.T, p *pair) {
		want := p.listedKeys()
		p.upload()
		p.erase(0, 1)
		p.erase(1, 1)
		p.erase(1, 2)
		p.erase(2, 0) // as when an erasure only raises the floor
		p.erase(3, 1)
		p.publish()
		for _, i := range []int{1, 2, 0} {
			want[i] = p.live[i].Key
			require.Equal(t, want, p.keysAfterMiss(p.live[i].End))
		}
		requests := len(p.catalog.Requests())
		require.Equal(t, want, p.keysAfterMiss(20))
		require.Len(t, p.catalog.Requests(), requests, "the copy is listed already")

		p.erase(1, 7) // no record is left
		p.publish()
		want[1] = p.live[1].Key
		require.Equal(t, want, p.keysAfterMiss(20))
		sum, _ := p.catalog.Summary(p.tp)
		require.Equal(t, []cluster.Offset{0, 30}, []cluster.Offset{sum.LogStart, sum.RemoteEnd})
	})
}

func TestNoOtherObjectTakesTheMissedOnesPlace(t *testing.T) {
	compact := func(p *pair) {
		p.replace(2)
		p.live[2].Object.Rewritten = true
		p.live[2].Object.RecordCount--
	}
	for name, change := range map[string]func(*pair){
		"compacted":            compact,
		"compacted and erased": func(p *pair) { compact(p); p.erase(2, 1) },
		"written anew after a recovery, and erased": func(p *pair) { p.replace(2); p.erase(2, 1) },
		"lost in a recovery":                        func(p *pair) { p.live = p.live[:2] },
		"without an erasure's mark": func(p *pair) {
			id := p.live[2].ID
			id[15]++
			p.rename(2, id)
		},
		"with a later leader epoch": func(p *pair) { p.erase(2, 1); p.live[2].Object.LastEpoch++ },
		"with later offsets":        func(p *pair) { p.erase(2, 1); p.live[2].End++ },
		"with more records":         func(p *pair) { p.erase(2, -1) },
		"extended over lost offsets": func(p *pair) {
			p.erase(2, 1)
			p.live[2].Base = 10
			p.live = append(p.live[:1], p.live[2])
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBranchAndView(t, 3, func(t *testing.T, p *pair) {
				want, requests := p.listedKeys(), len(p.catalog.Requests())
				change(p)
				p.publish()
				require.NoError(t, p.f.adoptErasure(t.Context(), p.tp, 30))
				require.Equal(t, want, p.keysAfterMiss(30))
				require.Len(t, p.catalog.Requests(), requests)
			})
		})
	}
}

func TestAnErasedCopyMustHaveAllThatThePartitionHasNotTrimmed(t *testing.T) {
	inBranchAndView(t, 3, func(t *testing.T, p *pair) {
		want := p.listedKeys()
		p.trimmedTo = 5
		p.erase(0, 6)
		p.erase(1, 1)
		p.publish()
		require.Equal(t, want, p.keysAfterMiss(10))
		err := p.f.adoptErasure(t.Context(), p.tp, 10)
		require.ErrorIs(t, err, errErasedAndTrimmed)
		require.ErrorContains(t, err, "with offset 5")
		want[1] = p.live[1].Key
		require.Equal(t, want, p.keysAfterMiss(20), "the trim has not cut this object")

		// The remedy of a branch. A view that was attached after the trim has this start too.
		_, state, _ := p.img.Partition(p.tp)
		_, err = p.Submit(t.Context(),
			request.AdvanceLogStart{Partition: p.tp, LeaderEpoch: state.LeaderEpoch, Offset: 5, BatchBase: 5})
		require.NoError(t, err)
		want[0] = p.live[0].Key
		require.Equal(t, want, p.keysAfterMiss(10))
		sum, _ := p.catalog.Summary(p.tp)
		require.EqualValues(t, 5, sum.LogStart)
	})
}

func TestReadersThatWaitTogetherEachGetTheirCopy(t *testing.T) {
	inBranchAndView(t, 3, func(t *testing.T, p *pair) {
		for i := range p.live {
			p.erase(i, 1)
		}
		p.publish()
		stepping := &p.f.partitionLocked(p.tp).stepping
		stepping.Lock() // as during an earlier step, so the readers share the next
		for _, s := range p.live {
			_, err := p.f.queueRefresh(p.tp, config.AttachFrozen, s.End)
			require.NoError(t, err)
		}
		stepping.Unlock()
		synctest.Wait()
		require.Equal(t, []string{p.live[0].Key, p.live[1].Key, p.live[2].Key}, p.listedKeys())
	})
}

func TestARefusedCopyIsAdoptedLater(t *testing.T) {
	inBranchAndView(t, 1, func(t *testing.T, p *pair) {
		before := p.listedKeys()
		p.erase(0, 1)
		p.publish()
		// An earlier release's controller refuses for good. Another broker's adoption only outdates one attempt.
		refusals := []error{request.ErrInvalidRequest, request.ErrInvalidSegmentState}
		p.catalog.Refuse = func(request.Request, bool) (err error) {
			if len(refusals) > 0 {
				err, refusals = refusals[0], refusals[1:]
			}
			return err
		}
		require.Equal(t, before, p.keysAfterMiss(10))
		require.Equal(t, []string{p.live[0].Key}, p.keysAfterMiss(10))
	})
}

func TestAdoptingACopyReadsOneRun(t *testing.T) {
	inBranchAndView(t, 5*segmentsPerRun, func(t *testing.T, p *pair) {
		for _, i := range []int{0, 2*segmentsPerRun - 1, 2 * segmentsPerRun, len(p.live) - 1} {
			p.erase(i, 1)
			p.publish()
			gets := p.store.gets
			require.NoError(t, p.f.adoptErasure(t.Context(), p.tp, p.live[i].End))
			require.Equal(t, p.live[i].Key, p.listedKeys()[i])
			require.LessOrEqual(t, p.store.gets-gets, 2, "the manifest and one run")
		}
	})
}

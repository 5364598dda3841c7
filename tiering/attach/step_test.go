package attach

import (
	"context"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

const segmentsPerRun = 16

type countingStore struct {
	objstore.Store
	gets int
}

func (s *countingStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	s.gets++
	return s.Store.Get(ctx, key, off, n)
}

// pair is a source's partition and its follower. It also serves as the follower's metadata.
type pair struct {
	watch.Watch
	t       *testing.T
	tp      cluster.TopicPartition
	img     *image.Image
	catalog *tiertest.Catalog
	store   *countingStore
	f       *Follower
	at      position

	live       []manifest.Segment
	trimmedTo  cluster.Offset
	uploads    int
	generation int64
	latest     *manifest.Manifest
}

func (p *pair) Image() *image.Image    { return p.img }
func (p *pair) Catalog() watch.Catalog { return p.catalog }

func (p *pair) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	before, _ := p.catalog.Summary(p.tp)
	result, err := p.catalog.Submit(ctx, req)
	after, _ := p.catalog.Summary(p.tp)
	require.LessOrEqual(p.t, before.LiveCount-after.LiveCount, int64(catalog.MaxExpiredPerCommand))
	return result, err
}

func newPair(t *testing.T, segments int) *pair {
	return newPairInMode(t, config.AttachFollowed, segments)
}

func newPairInMode(t *testing.T, mode config.AttachMode, segments int) *pair {
	b := images.New(t)
	b.AddBroker(command.BrokerRegistered{ID: 1})
	b.Apply(image.AttachmentRecords("loc", false)...)
	p := &pair{t: t, catalog: tiertest.NewCatalog(), store: &countingStore{Store: mem.New()}, generation: 1}
	configs := map[string]string{config.AttachModeKey: string(mode)}
	p.tp = b.AddTopic(command.TopicCreated{Name: "t", Configs: configs}, images.Healthy(1))
	p.img = b.Image()
	p.catalog.SetEpoch(p.tp, 1)
	p.latest = &manifest.Manifest{}
	p.f = New(Config{Store: p.store, Metadata: p})
	t.Cleanup(p.f.Close)
	for range segments {
		p.upload()
	}
	p.follow()
	return p
}

func (p *pair) object(n int) manifest.Segment {
	s := catalogtest.Segment(n)
	s.Object.RecordCount = 10
	id := cluster.NewSegmentID()
	key := p.f.writer().Layout.SegmentKey(p.tp, s.Base, id)
	return manifest.Segment{ID: id, Base: s.Base, End: s.End, Key: key, Object: s.Object}
}

func (p *pair) upload() {
	p.live = append(p.live, p.object(p.uploads))
	p.uploads++
}

func (p *pair) replace(i int) {
	p.live[i] = p.object(int(p.live[i].Base / 10))
	p.generation++
}

func (p *pair) liveAfter(from cluster.Offset) iter.Seq2[manifest.Segment, error] {
	return func(yield func(manifest.Segment, error) bool) {
		for _, s := range p.live {
			if s.End > from && !yield(s, nil) {
				return
			}
		}
	}
}

type stepCost struct{ gets, entries int }

// publish writes the source's next manifest.
func (p *pair) publish() {
	w := p.f.writer()
	w.RunSegments = segmentsPerRun
	draft, err := w.Draft(manifest.Previous{Manifest: p.latest, Own: true}, manifest.Manifest{
		Partition:  p.tp,
		Version:    manifest.Version{Sequence: p.latest.Sequence + 1},
		LogStart:   max(p.live[0].Base, p.trimmedTo),
		LiveStart:  p.live[0].Base,
		RemoteEnd:  p.live[len(p.live)-1].End,
		Generation: p.generation,
	}, p.liveAfter)
	require.NoError(p.t, err)
	p.latest, err = w.Put(p.t.Context(), draft)
	require.NoError(p.t, err)
}

// follow writes the source's next manifest, and requires that one step adopts its list.
func (p *pair) follow() stepCost {
	p.publish()
	before := stepCost{p.store.gets, p.catalog.Reads(p.tp)}
	require.NoError(p.t, p.f.step(p.t.Context(), p.tp, &p.at))
	cost := stepCost{p.store.gets - before.gets, p.catalog.Reads(p.tp) - before.entries}
	_, ours, err := p.catalog.Snapshot(p.tp, 0)
	require.NoError(p.t, err)
	require.True(p.t, slices.EqualFunc(ours, p.live, func(a catalog.Segment, b manifest.Segment) bool {
		return a.Key == b.Key
	}))
	return cost
}

func TestFollowingAnUploadCostsTheSameAtAnyAge(t *testing.T) {
	young := newPair(t, 5*segmentsPerRun)
	old := newPair(t, 50*segmentsPerRun)
	for range 2 * segmentsPerRun {
		for _, p := range []*pair{young, old} {
			p.upload()
			p.live = p.live[1:]
		}
		cost := old.follow()
		require.Equal(t, young.follow(), cost)
		require.LessOrEqual(t, cost.gets, 2, "the manifest and a new run")
	}
	old.replace(10 * segmentsPerRun)
	require.Equal(t, 2, old.follow().gets, "the manifest and the changed run")
}

func TestSkippedRunsHideNoChange(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	p := newPair(t, 10*segmentsPerRun)
	for range 200 {
		for range rng.IntN(2) * rng.IntN(3*segmentsPerRun) {
			p.upload()
		}
		p.live = p.live[rng.IntN(2)*rng.IntN(len(p.live)/3+1):]
		for range rng.IntN(3) {
			p.replace(rng.IntN(len(p.live)))
		}
		p.follow()
	}
}

func TestRunsAreReadAgainAfterAnotherBrokersStep(t *testing.T) {
	p := newPair(t, 5*segmentsPerRun)
	saved := *p
	saved.live = slices.Clone(p.live)
	p.replace(3)
	p.follow()
	saved.latest.Sequence++
	*p = saved // the source is put back from a copy, and this broker has not seen the replacement
	p.follow()
}

func TestAGapBetweenSkippedRunsIsDamage(t *testing.T) {
	p := newPair(t, 5*segmentsPerRun)
	p.latest.Sequence++
	p.latest.Runs = slices.Delete(p.latest.Runs, 1, 2)
	key := p.f.writer().Layout.ManifestKey(p.tp, p.latest.Version)
	_, err := p.store.Put(t.Context(), key, objstore.NewBytesBody(p.latest.Encode()), objstore.PutOptions{})
	require.NoError(t, err)
	require.ErrorIs(t, p.f.step(t.Context(), p.tp, &p.at), manifest.ErrCorrupt)
}

func TestALargeTrimIsFollowedInSteps(t *testing.T) {
	p := newPair(t, 2*catalog.MaxExpiredPerCommand+100)
	before := len(p.catalog.Requests())
	p.live = p.live[len(p.live)-50:]
	p.follow()
	require.Len(t, p.catalog.Requests()[before:], 3)
}

func TestAFollowerWaitsUntilTheSourceHasCaughtUp(t *testing.T) {
	p := newPair(t, 1)
	p.upload()
	s, w := &p.live[1], p.f.writer()
	s.ID = manifest.MarkBasis(s.ID, s.End+1)
	s.Key = w.Layout.SegmentKey(p.tp, s.Base, s.ID)
	header := *p.latest
	header.Sequence++
	header.RemoteEnd = s.End
	var err error
	p.latest, err = w.Write(t.Context(), nil, header, p.liveAfter)
	require.NoError(t, err)
	require.ErrorIs(t, p.f.step(t.Context(), p.tp, &p.at), ErrCatchesUp)
	sum, _ := p.catalog.Summary(p.tp)
	require.Equal(t, s.Base, sum.RemoteEnd)
	p.upload()
	p.follow()
}

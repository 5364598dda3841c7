package recovery

import (
	"bytes"
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/segmentobject"
)

// at returns another partition of the same store.
func (s *sourceStore) at(id string, partition int32) *sourceStore {
	return &sourceStore{s.t, s.w, cluster.TopicPartition{Topic: idOf(id), Partition: partition}}
}

// upload writes a readable object with one record.
func (s *sourceStore) upload(topic string, base cluster.Offset) manifest.Segment {
	builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: base})
	builder.Add(1, nil, []byte("v"))
	batch, id := builder.Build(), cluster.NewSegmentID()
	object, err := segmentobject.Build(s.t.Context(), segmentobject.Source{
		TopicName: topic,
		Topic:     s.tp.Topic,
		Partition: s.tp.Partition,
		Segment:   id,
		Base:      base,
		End:       base + 1,
		Created:   time.UnixMilli(100),
		Batches:   bytes.NewReader(batch),
		Bytes:     int64(len(batch)),
		Epochs:    []leaderepoch.Entry{{}},
	})
	require.NoError(s.t, err)
	key := s.w.Layout.SegmentKey(s.tp, base, id)
	_, err = s.w.Store.Put(s.t.Context(), key, object, object.PutOptions())
	require.NoError(s.t, err)
	return manifest.Segment{ID: id, Base: base, End: base + 1, Key: key, Object: object.Summary()}
}

// fill writes objects, of which only the last is readable, and their manifest.
func (s *sourceStore) fill(topic string, objects cluster.Offset) (segments []manifest.Segment, _ *manifest.Manifest) {
	for base := range objects - 1 {
		segments = append(segments, s.segment(base, base+1))
	}
	segments = append(segments, s.upload(topic, objects-1))
	header := s.manifestOf(1, 100, segments...)
	header.TopicName = topic
	m, err := s.w.Write(s.t.Context(), nil, *header, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
		return func(yield func(manifest.Segment, error) bool) {
			for _, seg := range segments {
				yield(seg, nil)
			}
		}
	})
	require.NoError(s.t, err)
	return segments, m
}

// scanner is a cluster that scans a store of the cluster "owner".
type scanner struct {
	watch.Watch
	*world
	source  *sourceStore
	catalog *tiertest.Catalog
	catchUp func()
}

func newScanner(t *testing.T, clusterID string) *scanner {
	return &scanner{nil, newWorld(t, clusterID, 1, nil), newSourceStore(t), tiertest.NewCatalog(), func() {}}
}

func (s *scanner) Image() *image.Image    { return s.img }
func (s *scanner) Catalog() watch.Catalog { return s.catalog }

func (s *scanner) saveSnapshot(topics ...string) {
	owner := newWorld(s.t, "owner", 1, nil)
	for _, name := range topics {
		owner.create(name, 1, nil)
	}
	data, err := backup.Encode(backup.SnapshotOf(owner.img, owner.broker))
	require.NoError(s.t, err)
	s.source.put(backup.ObjectName{Generation: 1, Series: backup.SnapshotSeries}.Key(s.source.w.Layout), data)
}

type scanCost struct{ listedKeys, lists, gets int }

func (s *scanner) scan(r Request) (p *planner, _ scanCost) {
	store, j := faultstore.New(s.source.w.Store, 1), &job{Request: r}
	service := &Service{cfg: ServiceConfig{
		Broker:       s.broker,
		Store:        store,
		Metadata:     s,
		ReplicaLimit: func() int { return 0 },
		Now:          time.Now,
		CatchUp: func(context.Context) error {
			s.catchUp()
			return nil
		},
	}}
	owner := location.Owner{ClusterID: "owner", LocationID: "loc", Generation: 1}
	if r.Attach {
		v, err := service.scanSource(s.t.Context(), j, owner)
		require.NoError(s.t, err)
		p = newAttachPlan(v, r, s.broker, store.Location()).planner
	} else {
		var err error
		p, err = service.plan(s.t.Context(), j, owner, true)
		require.NoError(s.t, err)
	}
	listed := int(j.report().ListedObjects)
	require.GreaterOrEqual(s.t, int(j.report().Moves), listed+store.AllCalls(), "every answer is progress")
	return p, scanCost{listed, store.Calls(objstore.VerbList), store.Calls(objstore.VerbGet)}
}

func TestAChosenTopicCostsTheSameAtAnyAgeOfTheOthers(t *testing.T) {
	costsAt := func(objects cluster.Offset) (costs []scanCost) {
		s := newScanner(t, "new")
		s.source.at("old", 0).fill("old", objects)
		s.source.at("small", 0).fill("small", 3)
		for range 2 { // without a snapshot, and with one
			for _, attach := range []bool{false, true} {
				p, cost := s.scan(Request{Names: []string{"small"}, Attach: attach})
				require.Equal(t, []string{"small"}, p.topicNames())
				require.EqualValues(t, 3, p.plan.Topics[0].Partitions[0].Objects)
				require.Equal(t, !attach, p.plan.LeavesUnrecovered)
				require.Less(t, cost.listedKeys, keysPerListPage+20)
				costs = append(costs, cost)
			}
			s.saveSnapshot("old", "small")
		}
		return costs
	}
	require.Equal(t, costsAt(1100), costsAt(4400))
}

func TestAChosenTopicMayBeLaterThanTheSnapshot(t *testing.T) {
	s := newScanner(t, "new")
	s.saveSnapshot("t")
	s.source.at("again", 0).fill("t", 2)
	s.source.at("again", 1).upload("t", 0)
	s.source.at("schemas", 0).fill(cluster.SchemasTopic, 1)
	s.source.at("young", 0).upload("young", 0)
	p, _ := s.scan(Request{Names: []string{"t"}})
	require.Equal(t, []string{cluster.SchemasTopic, "t"}, p.topicNames())
	require.Equal(t, idOf("again"), p.topics[1].ID)
	require.EqualValues(t, 1, p.plan.Topics[1].Partitions[1].End)
	require.Equal(t, []string{"young"}, p.waiting)
}

func TestAnUndeleteListsOnlyItsTopic(t *testing.T) {
	s := newScanner(t, "owner")
	s.create("old", 1, nil)
	s.source.at("old", 0).fill("old", 50)
	s.source.write(&manifest.Manifest{TopicName: "t", Partition: s.source.tp, PartitionCount: 1})
	s.catalog.DeleteTopic(idOf("t"), "t", 1)
	p, cost := s.scan(Request{Names: []string{"t"}})
	require.Equal(t, Undelete, p.plan.Topics[0].Action)
	require.Equal(t, scanCost{listedKeys: 1, lists: 2, gets: 1}, cost)

	s.source.upload("t", 0)
	s.source.at("t", 1).upload("t", 0)
	p, _ = s.scan(Request{Names: []string{"t"}})
	require.Len(t, p.plan.Topics[0].Partitions, 2, "metadata that lacks an object may also lack a partition")
}

func TestAScanStartsAgainAfterAnotherRecovery(t *testing.T) {
	s := newScanner(t, "owner")
	s.source.fill("t", 2)
	calls := 0
	s.catchUp = func() {
		if calls++; calls == 2 { // after the first scan
			s.create("t", 1, nil)
			s.do(command.TopicHeld{Topic: idOf("t"), Hold: cluster.HoldOffline})
		}
	}
	p, _ := s.scan(Request{Names: []string{"other"}})
	require.EqualValues(t, 2, p.plan.Topics[0].Partitions[0].Objects)
}

func TestAPlanListsEachObjectOnceAndKeepsNone(t *testing.T) {
	s := newScanner(t, "new")
	s.source.fill("t", 50)
	p, cost := s.scan(Request{})
	require.Equal(t, 51, cost.listedKeys)
	part := p.partition(s.source.tp)
	require.EqualValues(t, 50, part.objects)
	require.Empty(t, part.manifest.Segments)
	require.Empty(t, part.chain.exceptions)

	c := s.source.choose(0).condense(manifest.Sizes{})
	require.EqualValues(t, 50, c.objects)
	require.Empty(t, c.view.Segments)
	require.Empty(t, slices.Concat(c.view.Manifest.Segments, c.present.Segments))
}

func (s *sourceStore) load() *loadedPartition {
	l := &partitionListing{tp: s.tp}
	require.NoError(s.t, l.fill(s.t.Context(), s.w, newListingLimit(1)))
	p := l.load()
	require.NoError(s.t, p.readManifests(s.t.Context(), s.w))
	require.NoError(s.t, p.readObjects(s.t.Context(), s.w, tiertest.NewCatalog()))
	return p
}

func (s *sourceStore) replay(o chainOutline) (all []request.RestoredSegment, _ error) {
	err := o.replay(s.t.Context(), s.w, func(seg request.RestoredSegment) error {
		all = append(all, seg)
		return nil
	})
	return all, err
}

func TestAnOutlineGivesThePlannedChain(t *testing.T) {
	for seed := range uint64(200) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newSourceStore(t)
		s.w.RunSegments = 3
		segments, _ := s.fill("t", 12)
		for range random.IntN(5) {
			require.NoError(t, s.w.Store.Delete(t.Context(), segments[random.IntN(12)].Key))
			s.upload("t", cluster.Offset(random.IntN(15)))
		}
		p := s.load()
		replayed, err := s.replay(p.condense().chain)
		require.NoError(t, err, seed)
		require.True(t, slices.Equal(slices.Collect(p.segments.unpacked), replayed), seed)
	}
}

func TestAnOutlineRefusesAnotherManifest(t *testing.T) {
	s := newSourceStore(t)
	s.w.RunSegments = 3
	_, m := s.fill("t", 12)
	outline := s.load().condense().chain
	require.NoError(t, s.w.Store.Delete(t.Context(), m.Runs[1].Key))
	_, err := s.replay(outline)
	require.ErrorIs(t, err, objstore.ErrNotFound)
	m.Runs = nil
	s.write(m)
	_, err = s.replay(outline)
	require.ErrorIs(t, err, errStoreChanged)
}

func TestAnAttachmentTakesALaterManifestButNoNewLoss(t *testing.T) {
	s := newSourceStore(t)
	segments, keys := s.withRetention()
	planned := s.choose(0).condense(manifest.Sizes{})
	s.write(s.manifestOf(11, 1100, segments[9], s.segment(110, 120)))
	view, _, err := Request{}.reloadView(t.Context(), s.w, planned, "t")
	require.NoError(t, err)
	require.EqualValues(t, 110, view.End)

	require.NoError(t, s.w.Store.Delete(t.Context(), keys...))
	view, _, err = Request{}.reloadView(t.Context(), s.w, planned, "t")
	require.NoError(t, err)
	require.EqualValues(t, 120, view.End)
	_, _, err = Request{AsOfMs: 1000}.reloadView(t.Context(), s.w, planned, "t")
	require.ErrorIs(t, err, errStoreChanged)

	require.NoError(t, s.w.Store.Delete(t.Context(), segments[9].Key))
	_, _, err = Request{}.reloadView(t.Context(), s.w, planned, "t")
	require.ErrorIs(t, err, errStoreChanged)
}

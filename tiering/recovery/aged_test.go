package recovery

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

// scanner is a cluster that scans a store of the cluster "owner".
type scanner struct {
	watch.Watch
	*world
	source  *inventorytest.Source
	catalog *tiertest.Catalog
	catchUp func()
}

func newScanner(t *testing.T, clusterID string) *scanner {
	return &scanner{nil, newWorld(t, clusterID, 1, nil), inventorytest.NewSource(t), tiertest.NewCatalog(), func() {}}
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
	s.source.Put(backup.ObjectName{Generation: 1, Series: backup.SnapshotSeries}.Key(s.source.Writer.Layout), data)
}

type scanCost struct{ listedKeys, lists, gets int }

func (s *scanner) scan(r Request) (p *planner, _ scanCost) {
	store, j := faultstore.New(s.source.Writer.Store, 1), &job{Request: r}
	service := &Service{cfg: ServiceConfig{
		Broker:   s.broker,
		Store:    store,
		Metadata: s,
		Now:      time.Now,
		LogTail:  func(context.Context, TailQuery) (LogTail, error) { return LogTail{}, nil },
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
		s.source.At("old", 0).Fill("old", objects)
		s.source.At("small", 0).Fill("small", 3)
		for range 2 { // without a snapshot, and with one
			for _, attach := range []bool{false, true} {
				p, cost := s.scan(Request{Names: []string{"small"}, Attach: attach})
				require.Equal(t, []string{"small"}, p.topicNames())
				require.EqualValues(t, 3, p.plan.Topics[0].Partitions[0].Objects)
				require.Equal(t, !attach, p.plan.LeavesUnrecovered)
				require.Less(t, cost.listedKeys, 1020, "little more than one page of a listing")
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
	s.source.At("again", 0).Fill("t", 2)
	s.source.At("again", 1).Upload("t", 0)
	s.source.At("schemas", 0).Fill(cluster.SchemasTopic, 1)
	s.source.At("young", 0).Upload("young", 0)
	p, _ := s.scan(Request{Names: []string{"t"}})
	require.Equal(t, []string{cluster.SchemasTopic, "t"}, p.topicNames())
	require.Equal(t, idOf("again"), p.topics[1].ID)
	require.EqualValues(t, 1, p.plan.Topics[1].Partitions[1].End)
	require.Equal(t, []string{"young"}, p.waiting)
}

func TestAnUndeleteListsOnlyItsTopic(t *testing.T) {
	s := newScanner(t, "owner")
	s.create("old", 1, nil)
	s.source.At("old", 0).Fill("old", 50)
	s.source.Write(&manifest.Manifest{TopicName: "t", Partition: s.source.TP, PartitionCount: 1})
	s.catalog.DeleteTopic(idOf("t"), "t", 1)
	p, cost := s.scan(Request{Names: []string{"t"}})
	require.Equal(t, Undelete, p.plan.Topics[0].Action)
	require.Regexp(t, "if it had records that were not uploaded", p.plan.Warnings, "the store cannot tell")
	require.Equal(t, scanCost{listedKeys: 1, lists: 2, gets: 1}, cost)

	s.source.Upload("t", 0)
	s.source.At("t", 1).Upload("t", 0)
	p, _ = s.scan(Request{Names: []string{"t"}})
	require.Len(t, p.plan.Topics[0].Partitions, 2, "metadata that lacks an object may also lack a partition")
}

func TestAScanStartsAgainAfterAnotherRecovery(t *testing.T) {
	s := newScanner(t, "owner")
	s.source.Fill("t", 2)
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
	s.source.Fill("t", 50)
	p, cost := s.scan(Request{})
	require.Equal(t, 51, cost.listedKeys)
	part := p.partition(s.source.TP)
	require.EqualValues(t, 50, part.Objects)
	require.Empty(t, part.Manifest.Segments)

	c := planChoice(s.source, 0)
	require.EqualValues(t, 50, c.Objects)
	require.Empty(t, c.View.Segments)
	require.Empty(t, slices.Concat(c.View.Manifest.Segments, c.Present.Segments))
}

func TestAnAttachmentTakesALaterManifestButNoNewLoss(t *testing.T) {
	s := inventorytest.NewSource(t)
	segments, keys := s.WithRetention()
	planned := planChoice(s, 0)
	s.Write(s.ManifestOf(11, 1100, segments[9], s.Segment(110, 120)))
	view, _, err := Request{}.reloadView(t.Context(), s.Writer, planned, "t")
	require.NoError(t, err)
	require.EqualValues(t, 110, view.End)

	require.NoError(t, s.Writer.Store.Delete(t.Context(), keys...))
	view, _, err = Request{}.reloadView(t.Context(), s.Writer, planned, "t")
	require.NoError(t, err)
	require.EqualValues(t, 120, view.End)
	_, _, err = Request{AsOfMs: 1000}.reloadView(t.Context(), s.Writer, planned, "t")
	require.ErrorIs(t, err, inventory.ErrStoreChanged)

	require.NoError(t, s.Writer.Store.Delete(t.Context(), segments[9].Key))
	_, _, err = Request{}.reloadView(t.Context(), s.Writer, planned, "t")
	require.ErrorIs(t, err, inventory.ErrStoreChanged)
}

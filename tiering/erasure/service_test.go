package erasure

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// world is broker 1 with topic t, whose one partition has objects of ten offsets each.
type world struct {
	*Service
	t       *testing.T
	images  *images.Builder
	catalog *tiertest.Catalog
	layout  manifest.Layout
	tp      cluster.TopicPartition
	keys    []string
	// rewritten has the objects that a job has asked for.
	rewritten []Object
	denied    bool
}

func inWorld(t *testing.T, objects int, run func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, images: images.New(t), catalog: tiertest.NewCatalog(), layout: manifest.Layout{Location: "here"}}
		w.images.AddBroker(command.BrokerRegistered{ID: 1, Features: image.SupportedFeatures()})
		w.tp = w.images.AddTopic(command.TopicCreated{Name: "t", TieredByDefault: true}, images.Healthy(1))
		w.catalog.SetEpoch(w.tp, 0)
		mesh := peer.New(peer.TCP{}, peer.Identity{}) // it knows no address, and so dials nothing
		defer mesh.Close()
		w.Service = New(Config{
			Self:     1,
			Mesh:     mesh,
			Image:    w.images.Image,
			Catalog:  w.catalog,
			CatchUp:  func(context.Context) error { return nil },
			Settings: func(*image.Topic) config.Topic { return config.Topic{Tiered: true} },
			Rewrite: func(_ context.Context, o Object) (Outcome, error) {
				w.rewritten = append(w.rewritten, o)
				return Outcome{Records: int64(len(o.Records)), Objects: 1}, nil
			},
			Damage:        func(cluster.TopicPartition) error { return nil },
			Store:         mem.New(),
			Layout:        func(context.Context) (manifest.Layout, error) { return w.layout, nil },
			Window:        func(cluster.TopicPartition) time.Duration { return 0 },
			HurryJournal:  func() {},
			FS:            disktest.NewCrash(1),
			LogDirs:       func() map[string]error { return map[string]error{"/logs": nil} },
			CachesRetired: func(cluster.TopicID) bool { return false },
			Logger:        slog.New(slog.DiscardHandler),
		})
		defer w.Close()
		for i := range objects {
			span := w.announce(cluster.Offset(10*i), false)
			w.put(span.Key)
			w.submit(request.PublishSegment{
				Partition: w.tp,
				ID:        span.ID,
				Object:    request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 7},
			})
			w.keys = append(w.keys, span.Key)
		}
		run(t, w)
	})
}

func (w *world) submit(r request.Request) {
	_, err := w.catalog.Submit(w.t.Context(), r)
	require.NoError(w.t, err)
}

func (w *world) announce(base cluster.Offset, rewrite bool) request.SegmentSpan {
	span := request.SegmentSpan{ID: cluster.NewSegmentID(), Base: base, End: base + 10, Location: "here"}
	span.Key = w.layout.SegmentKey(w.tp, base, span.ID)
	w.submit(request.StartSegment{Partition: w.tp, Span: span, Deadline: time.Now().Add(time.Hour), Rewrite: rewrite})
	return span
}

func (w *world) trim(below cluster.Offset) {
	w.submit(request.AdvanceLogStart{Partition: w.tp, Offset: below, BatchBase: below})
}

func (w *world) put(key string) {
	_, err := w.cfg.Store.Put(w.t.Context(), key, objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
	require.NoError(w.t, err)
}

// ask sends a request through JSON, as the command does.
func ask[T any](w *world, path string, r Request) (answer Answer[T]) {
	r.Topic = "t"
	body, err := json.Marshal(r)
	require.NoError(w.t, err)
	body, err = json.Marshal(w.Act(w.t.Context(), path, body, func(string) bool { return !w.denied }))
	require.NoError(w.t, err)
	require.NoError(w.t, json.Unmarshal(body, &answer))
	return answer
}

func recordsAt(offsets ...cluster.Offset) (records []Record) {
	for _, o := range offsets {
		records = append(records, Record{Offset: o})
	}
	return records
}

// rewrite runs a job, and returns each object's base offset with its named records.
func (w *world) rewrite(work Work) (objects []string, _ Progress) {
	w.rewritten = nil
	p := ask[Progress](w, RewritePath, Request{Job: cluster.NewUUID().String(), Work: &work}).Result
	require.True(w.t, p.Ended)
	for _, o := range w.rewritten {
		text := fmt.Sprint(o.Segment.Base, ":")
		for _, r := range o.Records {
			text += fmt.Sprint(" ", r.Offset)
		}
		if o.Always {
			text += " always"
		}
		objects = append(objects, text)
	}
	return objects, p
}

func TestEveryActionNeedsTheRightAndTheSameTopic(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		for _, path := range Paths {
			w.denied = true
			require.Contains(t, ask[any](w, path, Request{}).Refusal, "needs Delete")
			w.denied = false
			other := Request{TopicID: cluster.TopicID(cluster.NewUUID())}
			require.Contains(t, ask[any](w, path, other).Refusal, "created again")
		}
	})
}

func TestAJobVisitsEachAffectedObjectOnce(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		objects, p := w.rewrite(Work{Records: recordsAt(9, 10, 19, 49)})
		require.Equal(t, []string{"0: 9", "10: 10 19", "40: 49"}, objects)
		require.Equal(t, Outcome{Records: 4, Objects: 3}, p.Outcome)
		require.EqualValues(t, 50, p.Next)

		objects, p = w.rewrite(Work{Records: recordsAt(9, 50)})
		require.Empty(t, objects)
		require.Contains(t, p.Refusal, "offset 50 is not uploaded")

		w.trim(10)
		objects, _ = w.rewrite(Work{Records: recordsAt(9, 30)})
		require.Equal(t, []string{"30: 30"}, objects)
		objects, _ = w.rewrite(Work{Records: recordsAt(30), RaiseFloor: true})
		require.Equal(t, []string{"10: always", "30: 30"}, objects)

		w.trim(15)
		objects, _ = w.rewrite(Work{Records: recordsAt(14, 30)})
		require.Equal(t, []string{"10:", "30: 30"}, objects, "the first object has trimmed records")
		plan := ask[Plan](w, PlanPath, Request{Records: recordsAt(14, 30, 31, 50)}).Result
		require.Equal(t, []ObjectSize{{10, 7}, {30, 7}}, plan.Partitions[0].Objects)
	})
}

func TestTheFloorDoesNotRiseBesideABadObject(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.cfg.Damage = func(cluster.TopicPartition) error { return errors.New("an object is missing") }
		objects, p := w.rewrite(Work{Records: recordsAt(15)})
		require.Empty(t, objects)
		require.Equal(t, "an object is missing", p.Failure)
	})
}

func TestAJobOutlastsRequestsButNotItsCommand(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		working := make(chan struct{}, 2)
		w.cfg.Rewrite = func(ctx context.Context, _ Object) (Outcome, error) {
			working <- struct{}{}
			<-ctx.Done()
			<-working
			return Outcome{}, ctx.Err()
		}
		ask[Progress](w, RewritePath, Request{Job: "a", Work: &Work{Records: recordsAt(1)}})
		second := ask[Progress](w, RewritePath, Request{Job: "b", Work: &Work{Records: recordsAt(2)}})
		require.Contains(t, second.Result.Doing, "another erasure")
		for range 3 {
			time.Sleep(jobTTL / 2)
			require.Contains(t, ask[Progress](w, RewritePath, Request{Job: "a"}).Result.Doing, "offsets 0 to 9")
			require.Len(t, working, 1)
		}
		time.Sleep(jobTTL)
		require.Empty(t, working)
		require.Contains(t, ask[Progress](w, RewritePath, Request{Job: "a"}).Obstacle, "forgotten")
	})
}

func TestTheStoreNamesWhatIsNotLive(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.trim(10)
		mayArrive := w.announce(10, true)
		w.put(w.announce(30, false).Key) // an ordinary upload
		unknown := w.layout.SegmentKey(w.tp, 90, cluster.NewSegmentID())
		w.put(unknown)
		w.put(w.layout.ManifestKey(w.tp, manifest.Version{}))
		list := func() []Leftover {
			return ask[Listing](
				w,
				StorePath,
				Request{Below: []cluster.Offset{20}, Page: Page{Area: Segments}},
			).Result.Leftovers
		}
		left := list()
		require.Len(t, left, 3)
		for i, want := range []Leftover{{w.keys[0], "delete.delay"}, {mayArrive.Key, "may still arrive"}, {unknown, "by hand"}} {
			require.Equal(t, want.Key, left[i].Key)
			require.Contains(t, left[i].Why, want.Why)
		}
		w.cfg.Window = func(cluster.TopicPartition) time.Duration { return time.Hour }
		require.Contains(t, list()[0].Why, "recovery window")
	})
}

func TestAListingTakesOnePage(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		hurried := false
		w.cfg.HurryJournal = func() { hurried = true }
		for i := range pageKeys + 1 {
			w.put(fmt.Sprintf("%s%04d", w.layout.JournalPrefix(), i))
		}
		first := ask[Listing](w, StorePath, Request{Page: Page{Area: Journal}}).Result
		require.Len(t, first.Leftovers, pageKeys)
		second := ask[Listing](w, StorePath, Request{Page: Page{Area: Journal, After: first.Through}}).Result
		require.Len(t, second.Leftovers, 1)
		require.Empty(t, second.Through)
		require.True(t, hurried)
	})
}

func TestBrokersNameTheirCopies(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		copies := func() []Copy { return ask[[]Copy](w, BrokersPath, Request{Below: []cluster.Offset{10}}).Result }
		create := func(name string) {
			require.NoError(t, w.cfg.FS.MkdirAll(path.Dir(name)))
			require.NoError(t, disk.WriteFileUnsynced(w.cfg.FS, name, []byte("x")))
		}
		create("/logs/t-0/00000000000000000010.log")
		create("/logs/u-0/00000000000000000000.log")
		require.Empty(t, copies())

		w.cfg.CachesRetired = func(cluster.TopicID) bool { return true }
		require.Contains(t, copies()[0].Why, "cache")
		create("/logs/t-0/00000000000000000000.log.deleted")
		require.Contains(t, copies()[0].Why, "file.delete.delay.ms")
		require.Empty(t, copies()[0].Segments)
		create("/logs/t-0/00000000000000000005.log")
		require.Contains(t, copies()[0].Segments, int32(0))
		create("/logs/t-0/00000000000000000001.log.bad")
		require.Contains(t, copies()[0].Why, "1.log.bad, which no broker deletes")

		w.cfg.LogDirs = func() map[string]error { return map[string]error{"/logs": errors.New("it has failed")} }
		w.images.AddBroker(command.BrokerRegistered{ID: 2, Features: image.SupportedFeatures()})
		require.Len(t, copies(), 2, "a broker without a replica counts too")
		require.True(t, copies()[0].Unseen && copies()[1].Unseen)
	})
}

func TestAPlanNamesADeletedNamesakeWithinTheDefaultWindow(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		w.cfg.StaticWindow = config.DefaultRecoveryWindow // no trim has opened it, so Window is 0
		hasNamesake := func() bool { return ask[Plan](w, PlanPath, Request{}).Result.HasNamesake }
		require.False(t, hasNamesake())

		deleted := []*image.Topic{{ID: cluster.TopicID(cluster.NewUUID()), Name: "t", Tiered: true}}
		w.images.Apply(w.images.Image().DeletedTopicRecords(deleted,
			time.Now().UnixMilli(), w.cfg.StaticWindow.Milliseconds(), func(*image.Topic) bool { return true })...)
		require.True(t, hasNamesake())
		time.Sleep(config.DefaultRecoveryWindow)
		require.False(t, hasNamesake())

		w.catalog.DeleteTopic(cluster.TopicID(cluster.NewUUID()), "other", 1)
		require.False(t, hasNamesake())
		w.catalog.DeleteTopic(cluster.TopicID(cluster.NewUUID()), "t", 1)
		require.True(t, hasNamesake(), "the image has not saved this one's settings")
		time.Sleep(config.DefaultRecoveryWindow)
		require.False(t, hasNamesake())
	})
}

package compaction

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"strandline/broker/storage/keyindex"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/expiry/expirytest"
	"strandline/internal/hold"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/segmentobject"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	tombstoneRetention = time.Minute
	deleteDelay        = 5 * time.Second
)

func settings() config.Topic {
	return config.Topic{
		CleanupPolicy:          config.CleanupCompact,
		Tiered:                 true,
		TierCompacted:          true,
		SegmentBytes:           16 << 10,
		SegmentAge:             time.Hour,
		DeleteRetention:        tombstoneRetention,
		MaxCompactionLag:       config.Forever,
		MinCleanableDirtyRatio: 0.5,
	}
}

// world is one partition with its compactor, over doubles and on a fake clock. It
// plays producers and archiver itself, and remembers every record.
type world struct {
	basis cluster.Offset // of the next uploads

	t       testing.TB
	fs      *disktest.Crash
	bucket  objstore.Store
	store   *faultstore.Store // the compactor's way to the bucket
	catalog *tiertest.Catalog
	replica *tiertest.Replica
	cfg     Config
	c       *Compactor
	room    atomic.Int64
	// keyBlocks says whether uploads ask for one.
	keyBlocks bool
	codec     recordbatch.Codec

	producers *producerstate.Manager
	epochs    leaderepoch.List
	end       cluster.Offset
	active    []byte
	sealed    []segmentobject.Source
	records   map[cluster.Offset]*record
	open      map[cluster.ProducerID]*txn
	aborted   []producerstate.AbortedTxn
	uploads   map[cluster.Offset]segmentobject.Source // by End
}

type record struct {
	offset     cluster.Offset
	key, value []byte
	txn        *txn
	written    time.Time
	// hid is when the record was last seen to be missing from the tier, or to hide an
	// older value there.
	hid time.Time
}

type txn struct {
	producer cluster.ProducerID
	marker   cluster.Offset
	aborted  bool
}

func (r *record) visible() bool { return r.key != nil && (r.txn == nil || !r.txn.aborted) }

// inWorld runs f with a world whose compactor has not started yet.
func inWorld(t *testing.T, f func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		f(w)
	})
}

func newWorld(t testing.TB) *world {
	w := &world{
		t:         t,
		fs:        disktest.NewCrash(1),
		bucket:    mem.New(),
		catalog:   tiertest.NewCatalog(),
		producers: producerstate.New(producerstate.Config{}),
		records:   map[cluster.Offset]*record{},
		open:      map[cluster.ProducerID]*txn{},
		uploads:   map[cluster.Offset]segmentobject.Source{},
	}
	w.store, w.replica = faultstore.New(w.bucket, 1), tiertest.NewReplica(w.fs, w.catalog, "table", 0)
	w.set(func(s *config.Topic) { *s = settings() })
	w.room.Store(math.MaxInt64)
	w.cfg = Config{
		Expiry:         expirytest.Clock(time.Now),
		Store:          w.store,
		Ownership:      location.NewOwnership(location.OwnershipConfig{Store: w.bucket, ClusterID: "c"}),
		Submitter:      w.catalog,
		Catalog:        w.catalog,
		Index:          w.newIndex(),
		Scratch:        w.scratch,
		ScratchRoom:    w.room.Load,
		UploadDeadline: time.Minute,
		DeleteDelay:    deleteDelay,
		Replica:        func(tp cluster.TopicPartition) (Replica, bool) { return w.replica, tp == w.replica.TP },
		Topic:          topicWith(1, nil),
		Permit:         func() *hold.Hold { return nil },
		CheckCatalog:   func(context.Context, cluster.TopicPartition, cluster.LeaderEpoch) error { return nil },
		MayRewrite:     tiertest.Allow,
		ConfirmRewrite: tiertest.ConfirmRewrite,
		// So little memory makes a feed merge several times within an object.
		Cleaner: func() config.Cleaner {
			return config.Cleaner{Enabled: true, Threads: 1, Backoff: time.Second, DedupeBytes: 1}
		},
	}
	return w
}

func (w *world) newIndex() *keyindex.Index {
	index, err := keyindex.Open(keyindex.Config{
		FS:            disktest.NewCrash(1),
		Dir:           "/index",
		CacheBytes:    1 << 20,
		MemTableBytes: 256 << 10,
	})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { require.NoError(w.t, index.Close()) })
	return index
}

func (w *world) scratch(int64) (disk.File, error) {
	name := "/" + cluster.NewSegmentID().String()
	f, err := w.fs.Create(name)
	if err != nil {
		return nil, err
	}
	return f, w.fs.Remove(name)
}

func (w *world) start() {
	w.stop()
	w.cfg.Due = w.catalog.Due()
	w.c = New(w.cfg)
	w.c.Start()
}

func (w *world) stop() {
	if w.c != nil {
		require.NoError(w.t, w.c.Close())
	}
}

func (w *world) set(f func(*config.Topic)) { w.replica.ChangeSettings(f) }

func (w *world) epoch() cluster.LeaderEpoch {
	e, _ := w.replica.Leading()
	return e
}

// pass lets fake time go by, and checks the tier.
func (w *world) pass(d time.Duration) {
	w.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	require.NoError(w.t, w.check())
}

func (w *world) status() Status {
	s, ok := w.c.Status(w.replica.TP)
	require.True(w.t, ok)
	return s
}

func (w *world) summary() catalog.Summary {
	s, _ := w.catalog.Summary(w.replica.TP)
	return s
}

func (w *world) live() (out []catalog.Segment) {
	for s, err := range w.catalog.Live(w.replica.TP, 0) {
		require.NoError(w.t, err)
		out = append(out, s)
	}
	return out
}

// requests counts the compactor's requests to the store and to the catalog.
func (w *world) requests() int {
	return w.store.Calls(objstore.VerbGet) + w.store.Calls(objstore.VerbPut) + w.store.Calls(objstore.VerbHead) +
		len(w.catalog.Requests())
}

// write appends one batch, in a transaction of the producer unless that is 0. "k=v" is
// a record, "k" a tombstone and "=v" a record without a key.
func (w *world) write(producer cluster.ProducerID, records ...string) {
	o := recordbatch.Options{BaseOffset: w.end, LeaderEpoch: w.epoch(), Codec: w.codec}
	if producer != 0 {
		o.Producer, o.Transactional = &recordbatch.Producer{ID: producer, BaseSequence: int32(w.end)}, true
		if w.open[producer] == nil {
			w.open[producer] = &txn{producer: producer, marker: math.MaxInt64}
		}
	}
	b := recordbatch.NewBuilder(o)
	for i, text := range records {
		r := &record{offset: w.end + cluster.Offset(i), txn: w.open[producer], written: time.Now(), hid: time.Now()}
		key, value, hasValue := strings.Cut(text, "=")
		if key != "" {
			r.key = []byte(key)
		}
		if hasValue {
			r.value = []byte(value)
		}
		w.records[r.offset] = r
		b.Add(time.Now().UnixMilli(), r.key, r.value)
	}
	w.append(b.Build())
}

// values returns records with long values for the keys prefix0 to prefix(n-1).
func values(prefix string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprintf("%s%d=%0200d", prefix, i, i))
	}
	return out
}

func tombstones(prefix string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprintf("%s%d", prefix, i))
	}
	return out
}

// decide ends a producer's transaction.
func (w *world) decide(producer cluster.ProducerID, how recordbatch.ControlType) {
	if t := w.open[producer]; t != nil {
		t.marker, t.aborted = w.end, how == recordbatch.ControlAbort
	}
	delete(w.open, producer)
	o := recordbatch.Options{BaseOffset: w.end, LeaderEpoch: w.epoch(), Producer: &recordbatch.Producer{ID: producer}}
	w.append(recordbatch.NewMarkerBatch(o, time.Now().UnixMilli(), recordbatch.Marker{Type: how}))
}

func (w *world) append(b recordbatch.Batch) {
	ended, ok, err := w.producers.Update(b, time.Now())
	require.NoError(w.t, err)
	if ok && ended.Aborted {
		w.aborted = append(w.aborted, ended.AbortedTxn())
	}
	w.epochs.Assign(b.PartitionLeaderEpoch(), b.BaseOffset())
	w.active, w.end = append(w.active, b...), b.NextOffset()
}

// seal ends the active segment, and uploads the segments that are decided.
func (w *world) seal() {
	if len(w.active) > 0 {
		tp := w.replica.TP
		w.sealed = append(w.sealed, segmentobject.Source{
			TopicName:        "table",
			Topic:            tp.Topic,
			Base:             recordbatch.Batch(w.active).BaseOffset(),
			End:              w.end,
			Batches:          bytes.NewReader(w.active),
			Bytes:            int64(len(w.active)),
			ProducerSnapshot: w.producers.Snapshot(),
			Epochs:           slices.Clone(w.epochs.Entries()),
		})
		w.active = nil
	}
	undecided, any := w.producers.FirstUndecidedOffset()
	for ; len(w.sealed) > 0 && (!any || w.sealed[0].End <= undecided); w.sealed = w.sealed[1:] {
		w.upload(w.sealed[0])
	}
}

// object uploads one batch as an object.
func (w *world) object(records ...string) {
	w.write(0, records...)
	w.seal()
}

func (w *world) upload(src segmentobject.Source) {
	ctx, tp := context.Background(), w.replica.TP
	layout, err := w.cfg.Ownership.Check(ctx)
	require.NoError(w.t, err)
	src.Segment, src.LeaderEpoch, src.Aborted, src.Created = cluster.NewSegmentID(), w.epoch(), w.aborted, time.Now()
	src.Segment = manifest.MarkBasis(src.Segment, w.basis)
	if w.keyBlocks {
		file, err := w.scratch(0)
		require.NoError(w.t, err)
		defer func() { require.NoError(w.t, file.Close()) }()
		src.KeyScratch = file
	}
	o, err := segmentobject.Build(ctx, src)
	require.NoError(w.t, err)
	span := request.SegmentSpan{
		ID:          src.Segment,
		Base:        src.Base,
		End:         src.End,
		LeaderEpoch: w.epoch(),
		Location:    layout.Location,
		Key:         layout.SegmentKey(tp, src.Base, src.Segment),
	}
	_, err = w.bucket.Put(ctx, span.Key, o, o.PutOptions())
	require.NoError(w.t, err)
	w.submit(request.StartSegment{
		Partition:   tp,
		LeaderEpoch: w.epoch(),
		Span:        span,
		Deadline:    time.Now().Add(time.Minute),
	})
	w.submit(request.PublishSegment{Partition: tp, LeaderEpoch: w.epoch(), ID: span.ID, Object: o.Summary()})
	w.uploads[src.End] = src
}

func (w *world) submit(req request.Request) {
	_, err := w.catalog.Submit(context.Background(), req)
	require.NoError(w.t, err)
}

func (w *world) deleteRecords(below cluster.Offset) {
	w.submit(request.AdvanceLogStart{Partition: w.replica.TP, LeaderEpoch: w.epoch(), Offset: below, BatchBase: below})
}

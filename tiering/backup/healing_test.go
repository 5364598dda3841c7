package backup

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/expiry/expirytest"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// healingWorld is the coordinator of one group. Its log stays at one position.
type healingWorld struct {
	t      *testing.T
	writer *Writer
	store  objstore.Store
	layout manifest.Layout
	now    time.Time
	img    *image.Image
	// committed is the group's offset in the topic "orders", or 0 if it has none.
	committed cluster.Offset
	// bystander is another group's offset in another topic, likewise.
	bystander cluster.Offset
	log       bytes.Buffer
}

func (*healingWorld) Status() partition.Status {
	return partition.Status{Leading: true, HighWatermark: 5}
}

func imageWithTopic(t *testing.T, id cluster.TopicID) *image.Image {
	return images.Of(t,
		command.ControllerStarted{Node: 1},
		command.ClusterCreated{ClusterID: "c"},
		command.TopicCreated{ID: id, Name: "t", Partitions: 1},
		command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{{
			Leader:   1,
			Replicas: []cluster.BrokerID{1},
			ISR:      []cluster.BrokerID{1},
			Dirs:     make([]cluster.DirectoryID, 1),
		}}},
	)
}

func newHealingWorld(t *testing.T) *healingWorld {
	w := &healingWorld{t: t, store: mem.New(), now: time.Unix(1e9, 0), committed: 10}
	w.img = imageWithTopic(t, cluster.TopicID{7})
	owner := location.NewOwnership(location.OwnershipConfig{Store: w.store, ClusterID: "c"})
	var err error
	w.layout, err = owner.Check(t.Context())
	require.NoError(t, err)
	w.writer = NewWriter(Config{
		Broker:       config.Broker{NodeID: 1, TierRecoveryWindow: time.Hour},
		Store:        w.store,
		Ownership:    owner,
		Image:        func() *image.Image { return w.img },
		Catalog:      noTombstones{},
		Replica:      func(cluster.TopicPartition) (Replica, bool) { return w, true },
		Gate:         permits{inUse: true},
		Guard:        permits{},
		MaySupersede: supersedeAny,
		OffsetsTopic: "t",
		Queues:       func(int32, func(group.StoredQueue)) error { return nil },
		Committed: func(_ int32, fn func(string, group.StoredOffset)) error {
			var o group.StoredOffset
			o.TopicID, o.Offset = orders, w.committed
			if o.Offset > 0 {
				fn("g", o)
			}
			o.TopicID, o.Offset = cluster.TopicID{9}, w.bystander
			if o.Offset > 0 {
				fn("other", o)
			}
			return nil
		},
		Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
		Now:    func() time.Time { return w.now },
		Expiry: expirytest.Clock(func() time.Time { return w.now }),
	})
	return w
}

// save returns the keys of the series afterwards, in order.
func (w *healingWorld) save(trigger saveTrigger) (keys []string) {
	require.NoError(w.t, w.writer.save(w.t.Context(), 0, trigger))
	w.writer.LogHealed()
	for info, err := range w.store.List(w.t.Context(), Prefix(w.layout), "") {
		require.NoError(w.t, err)
		keys = append(keys, info.Key)
	}
	return keys
}

func (w *healingWorld) lose(key string) {
	require.NoError(w.t, w.store.Delete(w.t.Context(), key))
}

func (w *healingWorld) put(key string, data []byte) {
	_, err := w.store.Put(w.t.Context(), key, objstore.NewBytesBody(data), objstore.PutOptions{})
	require.NoError(w.t, err)
}

// recovered returns the offset that a reader finds in these objects.
func (w *healingWorld) recovered(keys []string) cluster.Offset {
	var names []ObjectName
	for _, key := range keys {
		name, ok := ParseKey(w.layout, key)
		require.True(w.t, ok)
		names = append(names, name)
	}
	offsets, _, err := readNewestIntactObject[Offsets](w.t.Context(), &reader{store: w.store, layout: w.layout}, names)
	require.NoError(w.t, err)
	return offsets.Groups[0].Offsets[0].Offset
}

// B1, B8.
func TestAReplacementCountsEvenIfTheLostObjectReturns(t *testing.T) {
	w := newHealingWorld(t)
	lost := w.save(onTick)[0]
	old, err := w.writer.readContent(0, &seriesState{})
	require.NoError(t, err)
	data, err := old.encode(w.now)
	require.NoError(t, err)

	w.lose(lost)
	w.committed = 20
	keys := w.save(onFlush)
	require.Len(t, keys, 1)
	require.Greater(t, keys[0], lost)

	w.put(lost, data)
	require.Equal(t, []string{lost, keys[0]}, w.save(onFlush), "nothing more is written")
	require.EqualValues(t, 10, w.recovered([]string{lost}))
	require.EqualValues(t, 20, w.recovered([]string{lost, keys[0]}))
}

// B5, B8.
func TestALostObjectIsReplacedWithinADay(t *testing.T) {
	w := newHealingWorld(t)
	lost := w.save(onTick)[0]
	require.Equal(t, []string{lost}, w.save(onFlush), "an intact object is not written again")
	require.Empty(t, w.log.String())

	w.lose(lost)
	w.now = w.now.Add(CheckInterval - time.Second)
	require.Empty(t, w.save(onTick))
	w.now = w.now.Add(time.Second)
	keys := w.save(onTick)
	require.Len(t, keys, 1)
	require.Greater(t, keys[0], lost)
	require.Contains(t, w.log.String(), lost)
}

// B8.
func TestAFlushReplacesADamagedObject(t *testing.T) {
	w := newHealingWorld(t)
	damaged := w.save(onTick)[0]
	w.put(damaged, []byte("damaged"))
	keys := w.save(onFlush)
	require.Len(t, keys, 2)
	require.EqualValues(t, 10, w.recovered(keys))
	require.Contains(t, w.log.String(), damaged)
}

func TestOffsetsFromBeforeAStartAreNotCalledMissingAtOnce(t *testing.T) {
	w := newHealingWorld(t)
	w.writer.cfg.Started = w.now
	expects := func() (*Expected, error) { return NewWriter(w.writer.cfg).Expects(t.Context(), w.layout, 0) }
	_, err := expects()
	require.ErrorIs(t, err, errAwaitsFirstSave)

	w.now = w.now.Add(2 * saveInterval)
	expected, err := expects()
	require.NoError(t, err)
	require.NotNil(t, expected, "the saves have failed")

	w.save(onTick)
	w.writer.cfg.Started = w.now
	expected, err = expects()
	require.NoError(t, err)
	require.NotNil(t, expected, "an object from before the start is checked")
}

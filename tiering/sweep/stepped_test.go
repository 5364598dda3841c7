package sweep

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/expiry/expirytest"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

var errCutOff = errors.New("no controller")

// stepped is a cluster's Sweeper that has not started, so that a test can act between any two of its steps. It has a
// delete delay of a second and a recovery window of a minute. It leads one partition in epoch 1, with the offsets 0 to
// 19 in two objects and a manifest.
type stepped struct {
	*Sweeper
	t       *testing.T
	store   *faultstore.Store
	catalog *tiertest.Catalog
	writer  manifest.Writer // bypasses the faults of store
	r       *tiertest.Replica
	topic   *image.Topic // nil once it is deleted
}

func inSteps(t *testing.T, test func(t *testing.T, s *stepped)) {
	synctest.Test(t, func(t *testing.T) {
		objects := mem.New()
		s := &stepped{t: t, store: faultstore.New(objects, 1), catalog: tiertest.NewCatalog()}
		s.r = tiertest.NewReplica(nil, s.catalog, "orders", 0)
		s.topic = &image.Topic{Partitions: []*image.Partition{{LeaderEpoch: 1}}}
		owner := location.NewOwnership(location.OwnershipConfig{Store: s.store, ClusterID: "c"})
		layout, err := owner.Check(t.Context())
		require.NoError(t, err)
		s.writer = manifest.Writer{Store: objects, Layout: layout}
		s.Sweeper = New(Config{
			Expiry:         expirytest.Clock(time.Now),
			Store:          s.store,
			Ownership:      owner,
			Catalog:        s.catalog,
			Responsible:    tiertest.Responsible,
			KeepsRecords:   tiertest.KeepsNoRecords,
			Submitter:      s.catalog,
			Topic:          func(cluster.TopicID) (*image.Topic, bool) { return s.topic, s.topic != nil },
			Replica:        func(cluster.TopicPartition) (Replica, bool) { return s.r, s.topic != nil },
			Clustered:      func() bool { return true },
			Confirm:        func(context.Context) error { return nil },
			Due:            s.catalog.Due,
			DeleteDelay:    time.Second,
			RecoveryWindow: time.Minute,
		})
		s.catalog.SubscribeCatalog(s.catalogChanged)
		s.publish(s.begin(0))
		s.publish(s.begin(1))
		s.writeManifests(t.Context())
		test(t, s)
	})
}

func (s *stepped) must(req request.Request) {
	s.t.Helper()
	require.NoError(s.t, s.submit(s.t.Context(), req))
}

// begin announces and stores the object with the ten offsets from 10*n on. Its deadline is ten seconds away.
func (s *stepped) begin(n int) request.RestoredSegment {
	seg := catalogtest.Segment(n)
	seg.ID = cluster.NewSegmentID()
	seg.LeaderEpoch, _ = s.r.Leading()
	seg.Location = s.writer.Layout.Location
	seg.Key = s.writer.Layout.SegmentKey(s.r.TP, seg.Base, seg.ID)
	s.must(request.StartSegment{
		Partition:   s.r.TP,
		LeaderEpoch: seg.LeaderEpoch,
		Span:        seg.SegmentSpan,
		Deadline:    time.Now().Add(10 * time.Second),
	})
	s.put(seg.Key, []byte{0})
	return seg
}

func (s *stepped) put(key string, content []byte) {
	_, err := s.writer.Store.Put(s.t.Context(), key, objstore.NewBytesBody(content), objstore.PutOptions{})
	require.NoError(s.t, err)
}

func (s *stepped) publish(seg request.RestoredSegment) {
	s.must(request.PublishSegment{Partition: s.r.TP, LeaderEpoch: seg.LeaderEpoch, ID: seg.ID, Object: seg.Object})
}

func (s *stepped) find(id cluster.SegmentID) catalog.Segment {
	seg, found, err := s.catalog.Find(s.r.TP, id)
	require.NoError(s.t, err)
	require.True(s.t, found)
	return seg
}

// expireFirst lets the first object expire, writes the manifest without it, and waits until both may be swept.
func (s *stepped) expireFirst() {
	_, err := s.r.AdvanceLogStart(s.t.Context(), 10)
	require.NoError(s.t, err)
	s.writeManifests(s.t.Context())
	s.pass(time.Minute)
}

// elect tells the catalog, the image and the replica of a new leader epoch.
func (s *stepped) elect(epoch cluster.LeaderEpoch) {
	s.r.SetLeader(epoch, true)
	s.topic.Partitions[0].LeaderEpoch = epoch
}

// dropTopic deletes the topic, and lets one round mark that in the store. The topic has a second partition, which has
// uploaded nothing.
func (s *stepped) dropTopic() {
	s.topic = nil
	s.catalog.DeleteTopic(s.r.TP.Topic, s.r.Name, 2)
	s.sweep()
}

func (s *stepped) sweep() { s.sweepOnce(s.t.Context()) }

// pass lets fake time go by.
func (s *stepped) pass(d time.Duration) { time.Sleep(d) }

// onConfirm has f answer the n-th call of Config.Confirm from now on, and every later one. The first call is number 1.
func (s *stepped) onConfirm(n int, f func() error) {
	s.cfg.Confirm = func(context.Context) error {
		n--
		if n > 0 {
			return nil
		}
		return f()
	}
}

// stored returns the partition's keys that contain part.
func (s *stepped) stored(part string) (keys []string) {
	for info, err := range s.writer.Store.List(s.t.Context(), s.writer.Layout.PartitionPrefix(s.r.TP), "") {
		require.NoError(s.t, err)
		if strings.Contains(info.Key, part) {
			keys = append(keys, info.Key)
		}
	}
	return keys
}

func (s *stepped) objects() []string { return s.stored(manifest.SegmentSuffix) }

func (s *stepped) latest() *manifest.Manifest {
	m, err := s.writer.Latest(s.t.Context(), s.r.TP)
	require.NoError(s.t, err)
	return m
}

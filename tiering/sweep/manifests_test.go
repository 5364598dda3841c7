package sweep

import (
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

// putManifest stores a changed copy of the latest manifest as the next one, as another broker would.
func (s *stepped) putManifest(change func(*manifest.Manifest)) manifest.Version {
	m := s.latest()
	m.Sequence++
	change(m)
	s.put(s.writer.Layout.ManifestKey(s.r.TP, m.Version), m.Encode())
	return m.Version
}

func TestNoManifestIsWrittenByALeaderThatMayBeWrong(t *testing.T) {
	for name, trouble := range map[string]func(*stepped){
		"cut off":  func(s *stepped) { s.onConfirm(1, func() error { return cutOff(s) }) },
		"deposed":  func(s *stepped) { s.onConfirm(1, func() error { return depose(s) }) },
		"follower": func(s *stepped) { s.r.SetLeader(1, false) },
		"the topic is marked as deleted": func(s *stepped) {
			s.putManifest(func(m *manifest.Manifest) { m.Deleted, m.Segments = true, nil })
			s.elect(2)
		},
		"the last manifest cannot be read": func(s *stepped) {
			s.store.Add(faultstore.Rule{Verb: objstore.VerbGet, Key: s.stored("manifest-")[0], Class: objstore.ErrThrottled})
			s.elect(2)
		},
		"the manifests cannot be listed": func(s *stepped) {
			prefix := s.writer.Layout.ManifestPrefix(s.r.TP)
			s.store.Add(faultstore.Rule{Verb: objstore.VerbList, Key: prefix, Class: objstore.ErrThrottled})
			s.elect(2)
		},
		"the catalog cannot be read":        func(s *stepped) { s.cfg.Catalog = unreadable{s.catalog, 0} },
		"the catalog is readable in a part": func(s *stepped) { s.cfg.Catalog = unreadable{s.catalog, 10} },
	} {
		inSteps(t, func(t *testing.T, s *stepped) {
			s.publish(s.begin(2))
			trouble(s)
			before := s.stored("")
			s.writeManifests(t.Context())
			require.Equal(t, before, s.stored(""), name)
		})
	}
}

// unreadable is a catalog whose live segment at one base offset comes with an error.
type unreadable struct {
	watch.Catalog
	base cluster.Offset
}

func (c unreadable) View(tp cluster.TopicPartition, read func(catalog.Summary, catalog.Reader) error) error {
	return c.Catalog.View(tp, func(sum catalog.Summary, r catalog.Reader) error {
		return read(sum, unreadableView{r, c.base})
	})
}

type unreadableView struct {
	catalog.Reader
	base cluster.Offset
}

func (v unreadableView) LiveFrom(from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		for seg, err := range v.Reader.LiveFrom(from) {
			if seg.Base == v.base {
				err = disktest.ErrInjected
			}
			if !yield(seg, err) {
				return
			}
		}
	}
}

func TestNothingExpiresOrGoesWhileTheCatalogCannotBeRead(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.cfg.Catalog = unreadable{s.catalog, 10}
		s.r.ChangeSettings(func(c *config.Topic) { c.RetentionTime = time.Second })
		s.sweep()
		require.Zero(t, s.r.LogStartOffset())
		s.dropTopic()
		time.Sleep(time.Minute)
		s.sweep()
		require.Len(t, s.objects(), 2)
	})
}

// A recovery makes the topic from its manifest. With an old retention.ms, it would delete records.
func TestAManifestFollowsItsTopic(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.topic.ID = s.r.TP.Topic
		s.topic.Internal = true
		announce := func() *manifest.Manifest {
			s.configsChanged(nil, &image.Delta{Topics: []image.TopicChange{{Old: s.topic, New: s.topic, Configs: true}}})
			s.writeManifests(t.Context())
			return s.latest()
		}
		s.topic.Configs = map[string]string{"retention.ms": "-1"}
		require.Equal(t, s.topic.Configs, announce().Configs)
		s.topic.Partitions = append(s.topic.Partitions, &image.Partition{})
		require.EqualValues(t, 2, announce().PartitionCount)
		require.True(t, s.latest().Internal)
	})
}

// Otherwise a recovery would bring deleted records back.
func TestAManifestFollowsALogStartInsideAnObject(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		_, err := s.r.AdvanceLogStart(t.Context(), 5)
		require.NoError(t, err)
		s.writeManifests(t.Context())
		require.EqualValues(t, 5, s.latest().LogStart)
		require.Zero(t, s.latest().LiveStart)
	})
}

// A flush tells the operator on this answer that the store alone has the records.
func TestAManifestCoversOnlyWhatItHas(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		covers := func(epoch cluster.LeaderEpoch, start, end cluster.Offset, generation int64) bool {
			ok, err := s.ManifestCovers(s.r.TP, epoch, start, end, generation)
			require.NoError(t, err)
			return ok
		}
		require.True(t, covers(1, 0, 20, 0))
		require.False(t, covers(2, 0, 20, 0), "another epoch")
		require.False(t, covers(1, 1, 20, 0), "a later start")
		require.False(t, covers(1, 0, 21, 0), "a later end")
		require.False(t, covers(1, 0, 20, 1), "a later generation")
	})
}

func TestANewLeaderTrustsItsCatalogOnlyAfterReadingTheManifest(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.putManifest(func(m *manifest.Manifest) { m.Generation = 1 })
		s.elect(2)
		require.ErrorIs(t, s.CheckCatalog(t.Context(), s.r.TP, 2), ErrCatalogBehind)
		prefix := s.writer.Layout.ManifestPrefix(s.r.TP)
		s.store.Add(faultstore.Rule{Verb: objstore.VerbList, Key: prefix, Class: objstore.ErrThrottled})
		require.ErrorIs(t, s.CheckCatalog(t.Context(), s.r.TP, 2), objstore.ErrThrottled)
	})
}

// Another leader may have written manifests between this broker's two epochs.
func TestALeaderThatReturnsDeletesNothingByItsOldManifests(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.expireFirst()
		s.elect(3)
		before := s.stored("")
		s.sweep()
		require.Equal(t, before, s.stored(""))
		s.writeManifests(t.Context())
		time.Sleep(modTimePrecision)
		s.sweep()
		require.Len(t, s.objects(), 1)
	})
}

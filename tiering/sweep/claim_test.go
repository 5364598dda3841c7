package sweep_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

func (w *world) failures() float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(w.s.Collectors()...)
	families, err := registry.Gather()
	require.NoError(w.t, err)
	for _, f := range families {
		if f.GetName() == "strandline_remote_sweep_failures_total" {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	return 0
}

func TestFullStoreHoldsDeletionsUpAndSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		var full atomic.Bool
		w.store.fail = func(verb objstore.Verb, key string) error {
			if full.Load() && verb == objstore.VerbPut {
				return &objstore.Error{Op: verb, Key: key, Class: objstore.ErrFull}
			}
			return nil
		}
		w.own = location.NewOwnership(location.OwnershipConfig{
			Store:     w.store,
			ClusterID: "c",
			Lease:     location.LeaseConfig{Interval: time.Second},
		})
		w.cfg.Ownership = w.own
		w.own.Start()
		defer func() { require.NoError(t, w.own.Close(t.Context())) }()
		for range 4 {
			w.replicas[0].AddSegment(3, 100)
		}
		w.start()
		w.pass(10 * time.Second)
		require.Zero(t, w.failures())

		full.Store(true)
		w.pass(5 * time.Second)
		w.gone.Store(true)
		w.catalog.DeleteTopic(w.topic.ID, "orders", 1)
		w.pass(time.Minute)
		require.Len(t, w.keys(manifest.SegmentSuffix), 4)
		require.Contains(t, w.s.Status().LastErrors[cluster.TopicPartition{Topic: w.topic.ID, Partition: -1}].Text,
			objstore.ErrFull.Error())
		require.NotZero(t, w.failures())

		full.Store(false)
		w.pass(time.Minute)
		require.Empty(t, w.keys(manifest.SegmentSuffix))
		require.Empty(t, w.s.Status().LastErrors)
	})
}

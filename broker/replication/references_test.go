package replication

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/bundle"
	"strandline/broker/bucket/bundle/bundletest"
	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

func withBundles(t *testing.T, test func(w *world, store *bundletest.Store, leader, follower *replica)) {
	store := &bundletest.Store{}
	simulate(t, func(c *Config) { c.Bundles = store }, func(w *world) {
		w.settings = map[string]string{"write.path": "bucket", "message.timestamp.type": "LogAppendTime"}
		leader, follower := w.pair(0, nil)
		test(w, store, leader, follower)
	})
}

// writeBundled appends a batch that is in a bundle too, and returns its size.
func (r *replica) writeBundled(store *bundletest.Store) int {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(1, nil, bytes.Repeat([]byte{7}, 10_000))
	records := b.Build()
	written, err := store.Put(r.b.w.Context(), []bundle.Part{{Records: records, Replicas: []cluster.BrokerID{2}}})
	require.NoError(r.b.w, err)
	_, _, err = r.Append(partition.AppendRequest{
		Records:            records,
		RequiredAcks:       1,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		Forwarded: &partition.Forwarded{
			Bundled: bundle.Location{Spans: written.Spans, Length: len(records), CRC: bundle.Checksum(records)},
		},
	})
	require.NoError(r.b.w, err)
	synctest.Wait()
	return len(records)
}

func TestAFollowerJoinsTheLeadersHeaderAndTheBundlesBody(t *testing.T) {
	withBundles(t, func(w *world, store *bundletest.Store, leader, follower *replica) {
		bundled := 0
		for range 5 {
			bundled += leader.writeBundled(store) + leader.writeBundled(store)
			leader.write(10)
		}
		pass(time.Second)
		w.same(leader, follower)
		require.Equal(w, bundled, w.two.counted("referenced_bytes"))
		require.Less(w, w.one.counted("sent_bytes"), 500)
	})
}

func TestAFollowerThatCannotReadABundleAsksForTheBytes(t *testing.T) {
	withBundles(t, func(w *world, store *bundletest.Store, leader, follower *replica) {
		store.OnRead = func(context.Context) error { return errors.New("deleted") }
		size := leader.writeBundled(store)
		pass(time.Second)
		w.same(leader, follower)
		require.Equal(w, size, w.one.counted("sent_bytes"))

		store.OnRead = nil
		store.Unreadable.Store(true)
		leader.writeBundled(store) // its position was sent before
		pass(time.Second)
		leader.writeBundled(store)
		pass(time.Second)
		w.same(leader, follower)
		require.Equal(w, 2*size, w.one.counted("sent_bytes"))
		require.Zero(w, w.two.counted("errors"))
	})
}

// A follower accepts gaps between batches, since compaction makes them.
func TestNoBatchIsTakenAfterOneWhoseBundleFailed(t *testing.T) {
	withBundles(t, func(w *world, store *bundletest.Store, leader, follower *replica) {
		reads := 0
		store.OnRead = func(context.Context) error {
			reads++
			if reads == 2 {
				return errors.New("deleted")
			}
			return nil
		}
		w.two.Removed(follower.TopicPartition())
		for range 3 {
			leader.writeBundled(store)
		}
		w.two.RoleChanged(follower)
		pass(time.Second)
		w.same(leader, follower)
		require.Equal(w, 2, reads)
	})
}

func TestMalformedReferencesAreDroppedAsAWhole(t *testing.T) {
	const tagAndSize = 3
	encode := func(length int) []byte {
		ref := bundle.Ref{Span: bundle.Span{Length: 99}, Length: length}
		return appendBundleReferences(nil, []partition.BundleReference{{Ref: ref}})[tagAndSize:]
	}
	sound := encode(recordbatch.HeaderBytes)
	require.Len(t, readBundleReferences(sound), 1)
	require.Empty(t, readBundleReferences(encode(recordbatch.HeaderBytes-1)))
	for n := range sound {
		require.Empty(t, readBundleReferences(sound[:n]), "cut to %d bytes", n)
	}
}

func TestAHangingStoreDelaysNoOtherPartitionAndShrinksNoISR(t *testing.T) {
	withBundles(t, func(w *world, store *bundletest.Store, leader, follower *replica) {
		store.OnRead = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		w.settings = nil
		ordinary, _ := w.pair(1, nil)
		leader.writeBundled(store)
		pass(backgroundJobWait)
		ordinary.write(10)
		require.True(w, ordinary.committed())
		require.False(w, leader.committed(), "forward B7")
		pass(w.two.cfg.LagMax / 3)
		w.same(leader, follower)
	})
}

func FuzzReferences(f *testing.F) {
	const tagAndSize = 3
	f.Add(appendBundleReferences(nil,
		[]partition.BundleReference{{Ref: bundle.Ref{Span: bundle.Span{Length: 99}, Length: 70}}})[tagAndSize:])
	f.Fuzz(func(t *testing.T, value []byte) {
		for _, r := range readBundleReferences(value) {
			require.GreaterOrEqual(t, r.Ref.Length, len(r.Header))
			require.LessOrEqual(t, r.Ref.Position+r.Ref.Length, r.Ref.Span.Position+r.Ref.Span.Length)
		}
	})
}

package seams

import (
	"context"
	"io"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// storePath is one node's path to the store. It can lead elsewhere while the node runs, as a mount or a DNS name can.
type storePath struct {
	objstore.Store
	target atomic.Pointer[objstore.Store]
}

func newStorePath(store objstore.Store) *storePath {
	p := &storePath{Store: store}
	p.leadTo(store)
	return p
}

func (p *storePath) leadTo(store objstore.Store) { p.target.Store(&store) }
func (p *storePath) now() objstore.Store         { return *p.target.Load() }

func (p *storePath) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	return p.now().Put(ctx, key, body, o)
}

func (p *storePath) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	return p.now().Get(ctx, key, off, n)
}

func (p *storePath) Head(ctx context.Context, key string) (objstore.Info, error) {
	return p.now().Head(ctx, key)
}

func (p *storePath) Delete(ctx context.Context, keys ...string) error {
	return p.now().Delete(ctx, keys...)
}

func (p *storePath) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return p.now().List(ctx, prefix, after)
}

func (d *damaged) copyOfStore() objstore.Store {
	copied := mem.New()
	for info, err := range d.objects.List(ctx, "", "") {
		require.NoError(d.t, err)
		data, err := objstore.ReadAll(ctx, d.objects, info.Key, 1<<20)
		require.NoError(d.t, err)
		_, err = copied.Put(ctx, info.Key, objstore.NewBytesBody(data), objstore.PutOptions{})
		require.NoError(d.t, err)
	}
	return copied
}

func (d *damaged) segmentKeys(store objstore.Store) (keys []string) {
	for info, err := range store.List(ctx, "", "") {
		require.NoError(d.t, err)
		if strings.HasSuffix(info.Key, manifest.SegmentSuffix) {
			keys = append(keys, info.Key)
		}
	}
	return keys
}

func TestBrokersWithAWrongPathReplaceNoIntactObject(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		objects := d.fill()
		older := d.copyOfStore()
		require.NoError(t, older.Delete(ctx, objects[0].Key))
		before := d.segmentKeys(older)
		leader := d.topics()["t"].Partitions[0].Leader
		follower := leader%3 + 1
		for _, nodes := range [][]int32{{leader}, {follower}, {leader, follower}} {
			for _, node := range nodes {
				d.paths[node-1].leadTo(older)
			}
			require.NotEmpty(t, d.badOn(nodes[0]))
			time.Sleep(10 * time.Second)
			synctest.Wait()
			require.Equal(t, objects, d.live(), "wrong paths: %v", nodes)
			require.Equal(t, before, d.segmentKeys(older))
			for _, path := range d.paths {
				path.leadTo(d.faults)
			}
			require.Empty(t, d.bad())
		}
		d.recovers("first", "second", "third")
	})
}

func TestALeaderWithAWrongPathCompactsNothing(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		objects := d.fill()
		older := d.copyOfStore()
		leader := d.topics()["t"].Partitions[0].Leader
		d.paths[leader-1].leadTo(older)
		d.set("t", "max.compaction.lag.ms", "1000")
		d.set("t", "cleanup.policy", "compact")
		time.Sleep(30 * time.Second)
		synctest.Wait()
		require.Equal(t, objects, d.live())
		require.Equal(t, d.segmentKeys(d.objects), d.segmentKeys(older), "the unconfirmed output is deleted")

		// A follower's wrong path does not stop compaction.
		d.paths[leader-1].leadTo(d.faults)
		d.paths[leader%3].leadTo(older)
		d.until("one value is left", func() bool {
			records, _ := d.read("t", 0, 0, d.offsetAt("t", 0, latest))
			return len(records) == 1
		})
	})
}

func TestABrokerWithAWrongPathClearsNoFinding(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		objects := d.fill()
		leader := d.topics()["t"].Partitions[0].Leader
		follower := leader%3 + 1
		d.paths[follower-1].leadTo(d.copyOfStore())
		d.flip(objects[1])
		require.Len(t, d.badOn(leader), 1)
		require.Empty(t, d.badOn(follower))
		d.set("t", "local.retention.ms", "1")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		require.EqualValues(t, objects[1].Base, d.localStart())

		d.paths[follower-1].leadTo(d.faults)
		d.awaitRepair(objects[1])
		d.recovers("first", "second", "third")
	})
}

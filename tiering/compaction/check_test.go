package compaction

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/segmentobject"
)

// contents is what the live objects hold.
type contents struct {
	records map[cluster.Offset]*record
	markers map[cluster.Offset]bool
	aborted []producerstate.AbortedTxn
}

// read verifies every live object, and compares it with what was written.
func (w *world) read() contents {
	c := contents{records: map[cluster.Offset]*record{}, markers: map[cluster.Offset]bool{}}
	for _, s := range w.live() {
		x, err := segmentobject.Verify(context.Background(), w.bucket, s.Key, s.Object.ObjectBytes)
		require.NoError(w.t, err)
		require.Equal(w.t, s.Object, x.Summary())
		require.Equal(w.t, w.uploads[s.End].ProducerSnapshot, x.ProducerSnapshot())
		require.Equal(w.t, w.uploads[s.End].Epochs, x.Epochs())
		first, _ := w.epochs.EpochAt(s.Base)
		require.Equal(w.t, first, s.Object.FirstEpoch)
		c.aborted = append(c.aborted, x.Aborted(s.Base, s.End)...)
		w.readBatches(&c, s, x)
	}
	return c
}

func (w *world) readBatches(c *contents, s catalog.Segment, x *segmentobject.Index) {
	var decoder recordbatch.Decoder
	end := s.Base
	for b, err := range x.Batches(context.Background(), w.bucket) {
		require.NoError(w.t, err)
		end = b.NextOffset()
		if b.IsControl() {
			require.EqualValues(w.t, 1, b.RecordCount())
			c.markers[b.BaseOffset()] = true
			continue
		}
		for r, err := range decoder.Records(b) {
			want := w.records[r.Offset]
			if err != nil && want == nil {
				break // a test has written a malformed batch
			}
			if err != nil || !bytes.Equal(r.Key, want.key) || !bytes.Equal(r.Value, want.value) ||
				(r.Value == nil) != (want.value == nil) ||
				r.Timestamp != want.written.UnixMilli() || x.IsAborted(b) != (want.txn != nil && want.txn.aborted) {
				w.t.Fatalf("offset %d has %+v, %v, aborted: %t; want %+v", r.Offset, r, err, x.IsAborted(b), want)
			}
			c.records[r.Offset] = want
		}
	}
	require.Equal(w.t, s.End, end, "the last batch stays")
}

// stored returns the offsets of the records in the tier.
func (w *world) stored() []cluster.Offset { return slices.Sorted(maps.Keys(w.read().records)) }

// latest returns each key's last committed record that has been uploaded.
func (w *world) latest() map[string]*record {
	latest := map[string]*record{}
	for o := range w.summary().RemoteEnd {
		if r := w.records[o]; r != nil && r.visible() {
			latest[string(r.key)] = r
		}
	}
	return latest
}

// check returns a promise of compaction that the tier breaks. A reader from any offset
// gets the right map if each key's latest record is there, or is a tombstone that hides nothing.
func (w *world) check() error {
	c, latest, summary := w.read(), w.latest(), w.summary()
	for _, r := range c.records {
		if r.offset < summary.LogStart {
			continue
		}
		if r.txn != nil && r.txn.marker < summary.RemoteEnd && !c.markers[r.txn.marker] {
			return fmt.Errorf("the record at %d has lost its marker at %d", r.offset, r.txn.marker)
		}
		last := latest[string(r.key)]
		if !r.visible() || last == r {
			continue
		}
		last.hid = time.Now()
		if c.records[last.offset] == nil {
			return fmt.Errorf("key %q is back at its value of offset %d", r.key, r.offset)
		}
		if last.offset < summary.CleanPoint {
			return fmt.Errorf("offset %d is below the clean point %d and has an older value at %d",
				last.offset, summary.CleanPoint, r.offset)
		}
	}
	for _, r := range latest {
		if c.records[r.offset] == nil && r.offset >= summary.LogStart &&
			(r.value != nil || time.Since(r.hid) < tombstoneRetention+deleteDelay) {
			return fmt.Errorf("the latest record of key %q, at %d, is missing", r.key, r.offset)
		}
	}
	for _, t := range w.aborted {
		if t.Last >= summary.LogStart && t.Last < summary.RemoteEnd && c.markers[t.Last] != slices.Contains(c.aborted, t) {
			return fmt.Errorf("the aborted transaction %+v and its marker did not go together", t)
		}
	}
	return nil
}

// waste returns the stored records that compaction may remove at some time.
func (w *world) waste() (out []*record) {
	latest, start := w.latest(), w.summary().LogStart
	for _, r := range w.read().records {
		if latest[string(r.key)] != r || r.value == nil || r.offset < start {
			out = append(out, r)
		}
	}
	return out
}

// rests waits until the partition has settled, and requires that it then causes no request.
func (w *world) rests() {
	w.t.Helper()
	for range 6 {
		w.pass(tombstoneRetention)
	}
	before := w.requests()
	w.pass(10 * tombstoneRetention)
	require.Equal(w.t, before, w.requests(), "requests at rest")
	s := w.status()
	require.Nil(w.t, s.Failure)
	require.Zero(w.t, s.Overdue)
	require.Zero(w.t, s.UnindexedBytes)
	require.Contains(w.t, []Activity{Clean, TooLittleIsDead, NoObjects}, s.Activity, s.Detail)
}

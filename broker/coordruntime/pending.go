package coordruntime

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"sync"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/store"
)

// openTxns holds the records of open transactions in memory, by producer and in offset order. The copy in the database
// is read only when a view opens, because a scan must skip the deleted entries of all earlier transactions. Slice
// elements never change, so a shallow copy of the map is a snapshot.
type openTxns map[cluster.ProducerID][]PendingRecord

// recordsWithPrefix yields the records under a view key prefix, by producer id and offset.
func (o openTxns) recordsWithPrefix(prefix []byte) iter.Seq2[PendingRecord, error] {
	return func(yield func(PendingRecord, error) bool) {
		if len(o) == 0 {
			return
		}
		for _, producer := range slices.Sorted(maps.Keys(o)) {
			for _, p := range o[producer] {
				if bytes.HasPrefix(p.ViewKey, prefix) && !yield(p, nil) {
					return
				}
			}
		}
	}
}

// pendingTxns holds a view's transactional records until their commit or abort markers (C2).
type pendingTxns struct {
	open    openTxns
	keys    map[string]int // the number of records under each view key
	changed bool           // open differs from published

	// mu makes a database write and the matching update of published appear atomic to other goroutines.
	mu        sync.Mutex
	published openTxns
}

func (p *pendingTxns) reset() {
	p.open = openTxns{}
	p.keys = map[string]int{}
	p.changed = true
}

// add loads one pending record from its database entry.
func (p *pendingTxns) add(e store.Entry) error {
	record, err := parsePendingRecord(e)
	if err != nil {
		return err
	}
	p.open[record.ProducerID] = append(p.open[record.ProducerID], record)
	p.keys[string(record.ViewKey)]++
	p.changed = true
	return nil
}

// publishedTxns returns the open transactions as of the view's last write. Any goroutine may call it.
func (p *pendingTxns) publishedTxns() openTxns {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.published
}

func (v *view) loadPending() error {
	v.pending.reset()
	for e, err := range v.db.Scan(store.ViewOpenTxnRecordRange(v.tp)) {
		if err == nil {
			err = v.pending.add(e)
		}
		if err != nil {
			return v.wrapDBError(err)
		}
	}
	v.pending.published, v.pending.changed = maps.Clone(v.pending.open), false
	return nil
}

// commit writes a batch of view changes and publishes the open transactions.
func (v *view) commit(b *store.WriteBatch) error {
	p := &v.pending
	if !p.changed {
		return v.wrapDBError(v.views.commit(b))
	}
	p.mu.Lock()
	err := v.views.commit(b)
	if err == nil {
		p.published, p.changed = maps.Clone(p.open), false
	}
	p.mu.Unlock()
	return v.wrapDBError(err)
}

// snapshot returns a reader of a point-in-time snapshot of the view. Any goroutine may call it.
func (v *view) snapshot() (snapshotReader, error) {
	v.pending.mu.Lock()
	defer v.pending.mu.Unlock()
	snap, err := v.db.Snapshot()
	return snapshotReader{snap: snap, tp: v.tp, open: v.pending.published}, err
}

// addPending stores a transactional record as pending until its commit or abort marker arrives.
func (v *view) addPending(
	b *store.WriteBatch, producer cluster.ProducerID, viewKey []byte, r recordbatch.Record,
) error {
	v.value = appendRecord(v.value[:0], viewKey, r)
	e := store.Entry{Key: store.ViewOpenTxnRecordKey(v.tp, producer, r.Offset), Value: v.value}
	b.Set(e.Key, e.Value)
	return v.pending.add(e)
}

// removePending removes a producer's pending records for which drop is true.
func (v *view) removePending(b *store.WriteBatch, producer cluster.ProducerID, drop func(PendingRecord) bool) {
	p := &v.pending
	if !slices.ContainsFunc(p.open[producer], drop) {
		return
	}
	var kept []PendingRecord
	for _, record := range p.open[producer] {
		if !drop(record) {
			kept = append(kept, record)
			continue
		}
		b.Delete(store.ViewOpenTxnRecordKey(v.tp, producer, record.Offset))
		if p.keys[string(record.ViewKey)]--; p.keys[string(record.ViewKey)] == 0 {
			delete(p.keys, string(record.ViewKey))
		}
	}
	p.open[producer], p.changed = kept, true
	if kept == nil {
		delete(p.open, producer)
	}
}

// dropPendingBeforeTombstone drops records of open transactions that precede a tombstone for the same key. This must
// happen now: the view keeps no tombstones, so applyMarker could not tell later that those records are outdated.
func (v *view) dropPendingBeforeTombstone(b *store.WriteBatch, viewKey []byte, tombstone cluster.Offset) {
	if v.pending.keys[string(viewKey)] == 0 {
		return
	}
	for producer := range v.pending.open {
		v.removePending(b, producer, func(p PendingRecord) bool {
			return p.Offset < tombstone && bytes.Equal(p.ViewKey, viewKey)
		})
	}
}

// applyMarker commits or aborts a producer's transaction. If two records share a key, the one with the higher offset
// wins regardless of marker order, as it does in log compaction.
func (v *view) applyMarker(b *store.Batch, batch recordbatch.Batch) error {
	marker, ok, err := batch.Marker()
	if err != nil || !ok {
		return err
	}
	records := v.pending.open[batch.ProducerID()]
	v.removePending(b.WriteBatch, batch.ProducerID(), func(PendingRecord) bool { return true })
	if marker.Type != recordbatch.ControlCommit {
		return nil
	}
	for _, p := range records {
		current, ok, err := getViewEntry(b, v.tp, p.ViewKey)
		if err != nil {
			return v.wrapDBError(err)
		}
		if !ok || current.Offset < p.Offset {
			v.setLatestRecord(b.WriteBatch, p.ViewKey, recordbatch.Record{
				Offset:    p.Offset,
				Timestamp: p.Timestamp,
				Key:       p.Key,
				Value:     p.Value,
			})
		}
	}
	return nil
}

package partition

import (
	"slices"
	"sort"

	"strandline/broker/bucket/bundle"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// bundleReferencesMax bounds a partition's bundle references while its high watermark stands still.
const bundleReferencesMax = 4096

// BundleReference is sent to a follower instead of a batch's bytes. The follower reads the batch from a bundle in the
// object store, and replaces its header with the one that the leader wrote.
type BundleReference struct {
	Header [recordbatch.HeaderBytes]byte
	Ref    bundle.Ref
}

// bundleReferenceTable lists, by offset, the bundle locations of the batches that an ISR member may still need. It is
// kept only in memory; if an entry is missing, the leader sends the batch's bytes instead.
type bundleReferenceTable []bundledBatch

type bundledBatch struct {
	base, next cluster.Offset
	header     [recordbatch.HeaderBytes]byte
	at         bundle.Location
}

// add records where an appended batch lies in a bundle. It ignores appends of several batches (old formats).
func (t *bundleReferenceTable) add(records []byte, at bundle.Location) {
	b, rest, err := recordbatch.First(records)
	if err != nil || len(rest) > 0 || len(b) != at.Length || len(*t) >= bundleReferencesMax {
		return
	}
	*t = append(*t, bundledBatch{
		base:   b.BaseOffset(),
		next:   b.NextOffset(),
		header: [recordbatch.HeaderBytes]byte(b),
		at:     at,
	})
}

// trim drops the batches below the high watermark.
func (t *bundleReferenceTable) trim(highWatermark cluster.Offset) {
	if n := t.indexFrom(highWatermark); n == len(*t) {
		*t = nil
	} else {
		*t = slices.Delete(*t, 0, n)
	}
}

// indexFrom returns the index of the first batch that starts at or after an offset.
func (t bundleReferenceTable) indexFrom(offset cluster.Offset) int {
	return sort.Search(len(t), func(i int) bool { return t[i].base >= offset })
}

// find returns the consecutive bundle references for a follower's read. If there are none, the follower is sent batch
// bytes up to next: the next batch that has a reference, or else end.
func (t bundleReferenceTable) find(req *ReadRequest, end cluster.Offset) (refs []BundleReference, next cluster.Offset) {
	next, room := req.Offset, req.MaxBytes
	for _, b := range t[t.indexFrom(req.Offset):] {
		ref, ok := b.at.RefForBroker(req.Replica)
		switch {
		case len(refs) > 0 && (!ok || b.base != next || ref.Length > room):
			return refs, next
		case !ok:
			continue
		case b.base != next:
			return nil, b.base
		case ref.Length > room && !req.MinOneBatch:
			return nil, next
		}
		refs = append(refs, BundleReference{b.header, ref})
		next = b.next
		room = room - ref.Length
	}
	if len(refs) > 0 {
		return refs, next
	}
	return nil, end
}

// findReferences looks a follower's read up in the reference table. It reads the log end offset together with the
// table, so no batch is sent before its reference is recorded.
func (c *committer) findReferences(req *ReadRequest) (refs []BundleReference, next cluster.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.references.trim(c.HighWatermark())
	return c.mu.references.find(req, c.mu.end)
}

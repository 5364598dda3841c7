package flush

import (
	"context"
	"slices"

	"strandline/broker/partition"
)

// fullDiskFlushMinBytes is the minimum space that uploads must be able to free for a full disk to trigger a flush.
// Without it, a disk filled by unrelated files would cause one upload per batch.
const fullDiskFlushMinBytes = 1 << 20

// flushFullDisks asks the leaders to upload the records of this broker's replicas on full disks. A replica
// can free space only by deleting uploaded records, and only the leader uploads. It also tells the leaders of
// replicas on low disks, so that their retention and compression stop waiting.
func (f *Flusher) flushFullDisks(ctx context.Context) {
	img := f.cfg.Image()
	full, low := f.cfg.OnFullDisks(), f.cfg.OnLowDisks()
	items := append(flushItemsForUnsavedRecords(full), noticesOfLowDisks(low)...)
	items = append(items, noticesOfUntieredFollowers(slices.Concat(full, low))...)
	if len(items) > 0 {
		for i := range items {
			items[i].DiskFull = true
		}
		f.advanceFlushOnBrokers(ctx, img, items)
	}
}

// flushItemsForUnsavedRecords returns a flush item for each tiered replica with records that are not uploaded. Each
// item ends at the replica's own end offset, so repeating the request does not make the leader seal more segments.
func flushItemsForUnsavedRecords(replicas []partition.Status) (items []Item) {
	var bytes int64
	for i := range replicas {
		if s := &replicas[i]; s.Tiered && uploadedEndOffset(s) < s.LogEndOffset {
			items = append(items, Item{Partition: s.Partition, Sealed: true, End: s.LogEndOffset})
			bytes += s.LocalBytes
		}
	}
	if bytes < fullDiskFlushMinBytes {
		return nil
	}
	return items
}

// noticesOfLowDisks returns an item for each tiered follower with records that are not uploaded. The items ask for no
// records. A low disk still takes writes, so its leaders would otherwise seal a segment every second.
func noticesOfLowDisks(replicas []partition.Status) (items []Item) {
	for i := range replicas {
		if s := &replicas[i]; s.Tiered && !s.Leading && uploadedEndOffset(s) < s.LogEndOffset {
			items = append(items, Item{Partition: s.Partition, Sealed: true})
		}
	}
	return items
}

// noticesOfUntieredFollowers returns an item for each follower that does not upload. Its leader then applies
// retention at once, and may fall back to its own, shorter one (cleaner R11).
func noticesOfUntieredFollowers(replicas []partition.Status) (items []Item) {
	for i := range replicas {
		if s := &replicas[i]; !s.Tiered && !s.Leading && s.LocalBytes > 0 {
			items = append(items, Item{Partition: s.Partition, Sealed: true})
		}
	}
	return items
}

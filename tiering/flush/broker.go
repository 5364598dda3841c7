package flush

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/archive"
	"strandline/tiering/backup"
)

// Item is one piece of a flush: a partition's records, the metadata snapshot or group offsets. The
// broker that works on it keeps no state, so a new leader continues where the old one stopped.
type Item struct {
	// Partition has a zero topic if the item is the snapshot or group offsets.
	Partition cluster.TopicPartition `json:"partition"`
	Series    backup.Series          `json:"series"`
	// Recovery is set if `tier recover` requests this write as its last step.
	Recovery bool `json:"recovery,omitempty"`
	// DiskFull is set if a replica on a full or low disk asks.
	DiskFull bool `json:"diskFull,omitempty"`
	// Deletion is set if a deletion waits for the upload.
	Deletion bool `json:"deletion,omitempty"`
	// CheckManifest asks the leader to look for the partition's manifest in the store. The leader clears it.
	CheckManifest bool `json:"checkManifest,omitempty"`
	// Sealed is true once Start and End hold the log's offset range, as recorded when the flush first visited the
	// partition.
	Sealed bool           `json:"sealed"`
	Start  cluster.Offset `json:"start"`
	End    cluster.Offset `json:"end"`
	// Generation is the partition's generation when End was set. The flush waits for a manifest at least this new,
	// because recovering from an older manifest would restore values that compaction has erased.
	Generation int64 `json:"generation,omitempty"`
	// Damaged is set if the flush found a bad object. The flush then waits until a manifest lists the replacement.
	Damaged bool `json:"damaged,omitempty"`

	// Bytes is the size of the segments that are still to upload.
	Bytes int64 `json:"bytes"`
	Done  bool  `json:"done"`
	// Held is set if the item is blocked: nothing more can be uploaded for now. Why gives the reason.
	Held bool   `json:"held"`
	Why  string `json:"why"`
	// AwaitsTakeover is set if the item is not done, and its broker waits for an earlier claim to the store to run out.
	AwaitsTakeover bool `json:"awaitsTakeover,omitempty"`
}

const methodFlush = "backup.flush"

// RegisterHandler starts serving the flush requests of other brokers.
func (f *Flusher) RegisterHandler() {
	peer.Handle(f.cfg.Mesh, methodFlush, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, items []Item) ([]Item, error) {
			if err := f.cfg.CatchUp(ctx); err != nil {
				return nil, err
			}
			return f.AdvanceFlush(ctx, items), nil
		})
}

const (
	flushStepTimeout   = 20 * time.Second
	concurrentStepsMax = 8
)

// AdvanceFlush takes each item one step further, and returns them in order. It does not wait for uploads.
func (f *Flusher) AdvanceFlush(ctx context.Context, items []Item) []Item {
	ctx, cancel := context.WithTimeout(ctx, flushStepTimeout)
	defer cancel()
	// Ask for all checks before any step starts a round of manifests, so that one round and one warning cover them.
	for i := range items {
		if it := &items[i]; it.CheckManifest {
			f.cfg.Sweeper.CheckManifest(it.Partition)
			it.CheckManifest = false
		}
	}
	defer f.cfg.Backup.LogHealed()
	var steps errgroup.Group
	steps.SetLimit(concurrentStepsMax)
	for i := range items {
		it := &items[i]
		it.Held, it.Why = false, ""
		steps.Go(func() error {
			err := ctx.Err()
			switch {
			case err != nil:
			case it.Partition.Topic.IsZero():
				save := f.cfg.Backup.SaveForFlush
				if it.Recovery {
					save = f.cfg.Backup.SaveForRecovery
				} else if it.Deletion {
					save = f.cfg.Backup.SaveBeforeDeletion
				}
				err = save(ctx, it.Series)
				it.Done = err == nil
			default:
				err = f.advancePartitionFlush(it)
			}
			if err != nil {
				it.Why = err.Error()
			}
			it.AwaitsTakeover = !it.Done && f.cfg.Ownership.AwaitsTakeover()
			return nil
		})
	}
	_ = steps.Wait() // each item records its own error
	return items
}

func (f *Flusher) advancePartitionFlush(it *Item) error {
	r, ok := f.cfg.Replica(it.Partition)
	if !ok {
		return backup.ErrNotWriter
	}
	s := r.Status()
	if !s.Leading || s.Offline != nil {
		return backup.ErrNotWriter
	}
	if it.DiskFull {
		f.cfg.OnFullReplica(it.Partition)
	}
	damage := f.cfg.Damage(it.Partition)
	sum, _ := f.cfg.Catalog.Summary(it.Partition)
	if it.Damaged {
		it.Generation = sum.Generation
	}
	it.Damaged = damage != nil
	if !it.Sealed {
		it.Sealed = true
		it.Start = sum.LogStart
		it.End = s.LogEndOffset
		it.Generation = sum.Generation
	}
	it.End = min(it.End, s.LogEndOffset) // a new leader may lack records that were not committed
	if n := len(s.Segments); n > 0 && max(s.Segments[n-1].Base, uploadedEndOffset(&s)) < it.End {
		if err := r.Roll(); err != nil {
			return err
		}
		s = r.Status()
	}
	it.Bytes = 0
	held := false
	for _, segment := range s.Segments {
		switch {
		case segment.Next <= uploadedEndOffset(&s) || segment.Base >= it.End || uploadedEndOffset(&s) >= it.End:
		case s.OpenTxns > 0 && segment.Next > s.OldestTxn.First:
			held = true
		default:
			it.Bytes += segment.Bytes
		}
	}
	unsaved := uploadedEndOffset(&s) < it.End
	switch {
	case (it.Deletion && unsaved) || (it.DiskFull && s.PendingSegments > 0):
		f.cfg.Archiver.Hurry(it.Partition, it.End, archive.HurryUrgent)
	case it.Bytes > 0:
		f.cfg.Archiver.Hurry(it.Partition, it.End, archive.HurryFlush)
	case unsaved: // a faster link would not help, as when an open transaction holds the records back
		f.cfg.Archiver.Hurry(it.Partition, it.End, archive.HurryDue)
	}
	// The flush is not done while records await their upload. Those that an open transaction holds back are reported
	// below, since waiting may not help.
	if it.Bytes > 0 || (!held && unsaved) {
		it.Why = f.cfg.Archiver.LastError(it.Partition)
		return nil
	}
	if sum, _ = f.cfg.Catalog.Summary(it.Partition); sum.RemoteEnd > 0 || backup.NeedsManifest(sum) {
		written, err := f.cfg.Sweeper.ManifestCovers(it.Partition, s.LeaderEpoch, it.Start, min(it.End, sum.RemoteEnd),
			it.Generation)
		if !written {
			return err
		}
	}
	if it.Held = it.Damaged; it.Held {
		return damage
	}
	it.Done, it.Held = !held, held
	if held {
		command := "`strandline txn list`"
		if s.OldestTxn.Mirrored() {
			command = "the source's `strandline txn find-hanging -b SOURCE`"
		}
		it.Why = fmt.Sprintf("an open transaction at offset %d holds back the records from offset %d on; see %s",
			s.OldestTxn.First, uploadedEndOffset(&s), command)
	}
	return nil
}

package replay

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"strandline/internal/disk"
	"strandline/tiering/journalobject"
	"strandline/tiering/manifest"
)

const (
	// A group of partitions is downloaded together, with two GETs for each object that has their pieces. These bound its
	// temporary file, and its pieces in memory (R5). One partition may exceed them.
	groupBytesMax  = 1 << 30
	groupPiecesMax = 256 << 10

	concurrentRequestsMax = 16
)

// Rebuilder uploads the tails of a survey.
type Rebuilder struct {
	manifest.Writer
	// Scratch returns a temporary file for about the given size, and ScratchRoom how many bytes such files may take.
	Scratch     func(bytes int64) (disk.File, error)
	ScratchRoom func() int64
	// OnProgress is called often, and from several goroutines.
	OnProgress func()
	// AcceptLoss lets a tail be uploaded up to a damaged piece. The piece cannot be put back after that (R3).
	AcceptLoss bool
}

// Rebuild uploads one segment object for each tail with records, and adds it to the tail's partition. A damaged piece
// lowers the End of its tail, and markers raise only that of the partition.
func (r Rebuilder) Rebuild(ctx context.Context, s *Survey) error {
	for _, group := range groupsOf(s.Tails, min(groupBytesMax, r.ScratchRoom()/2)) {
		if err := r.rebuildGroup(ctx, s, group); err != nil {
			return err
		}
	}
	return nil
}

// groupsOf divides the tails with records, and keeps their order.
func groupsOf(tails []*Tail, bytesMax int64) (groups [][]*Tail) {
	var bytes int64
	var pieces int
	for _, t := range tails {
		if t.Bytes == 0 {
			continue
		}
		if len(groups) == 0 || bytes+t.Bytes > bytesMax || pieces+t.pieces > groupPiecesMax {
			groups, bytes, pieces = append(groups, nil), 0, 0
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], t)
		bytes, pieces = bytes+t.Bytes, pieces+t.pieces
	}
	return groups
}

func (r Rebuilder) rebuildGroup(ctx context.Context, s *Survey, group []*Tail) error {
	chains, bytes, err := r.readChains(ctx, s, group)
	if err != nil {
		return err
	}
	file, err := r.Scratch(bytes)
	if err != nil {
		return fmt.Errorf("the journal's records pass through remote.cache.dir; make room there: %w", err)
	}
	defer func() { _ = file.Close() }()
	if err := r.download(ctx, chains, file); err != nil {
		return err
	}
	var mu sync.Mutex
	memory := semaphore.NewWeighted(journalobject.PieceBytesMax)
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(concurrentRequestsMax)
	for _, c := range chains {
		uploads.Go(func() error {
			if err := memory.Acquire(ctx, c.largestPiece); err != nil {
				return err
			}
			defer memory.Release(c.largestPiece)
			damage, err := r.upload(ctx, c, file)
			if err != nil {
				return fmt.Errorf("the journal of %s-%d: %w", c.Topic, c.Partition.TP.Partition, err)
			}
			if damage != nil {
				mu.Lock()
				defer mu.Unlock()
				s.Damaged = append(s.Damaged, damage)
			}
			return nil
		})
	}
	return uploads.Wait()
}

package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"strandline/internal/chans"
	"strandline/internal/ratelimit"
	"strandline/tiering/journalobject"
	"strandline/tiering/objstore"
)

// lane fills one object after another with the jobs that it takes. No other lane has their partitions (J2).
type lane struct {
	*round
	// sending is when the lanes began, plus this lane's waits for the limit on uploads, which say nothing of the link.
	sending time.Time
	// entries describe the batches in data, and logs has the log of each.
	data    []byte
	entries []journalobject.Entry
	logs    []*log
	// unreadable is the first error of a log, which must not hold up the others.
	unreadable error
}

func (n *lane) run(ctx context.Context) error {
	n.data = make([]byte, 0, min(n.pace.bytes, objectBytes+pieceBytes))
	for {
		i := n.taken.Add(1) - 1
		if i >= int64(len(n.jobs)) {
			return cmp.Or(n.put(ctx), n.unreadable)
		}
		if err := n.copyJob(ctx, n.jobs[i]); err != nil {
			return err
		}
	}
}

func (n *lane) copyJob(ctx context.Context, j job) error {
	for from := j.from; from < j.HighWatermark && ctx.Err() == nil; {
		if n.isFull() {
			if err := n.put(ctx); err != nil {
				return err
			}
			if n.isOverdue() {
				return errSlow
			}
		}
		turn, granted := n.awaitLimit(ctx)
		if !granted {
			return cmp.Or(n.put(ctx), errSlow)
		}
		// A small piece leaves a small debt, for which the next segment has to wait.
		data, e, err := j.appendPiece(n.data, from, int(min(pieceBytes, n.cfg.Limit.BurstBytes())))
		if e.Bytes == 0 {
			n.unreadable = cmp.Or(n.unreadable, err)
			break
		}
		if !n.isStopping() && j.reliesOnLaterRecords(e, data[len(n.data):]) {
			n.unreadable = cmp.Or(n.unreadable,
				fmt.Errorf("compacted segments of %s-%d are %w", j.Topic, j.Partition.Partition, errBacklog))
			break
		}
		turn.ChargeActual(int64(e.Bytes) + journalobject.EntryBytes)
		n.data = data
		n.entries = append(n.entries, e)
		n.logs = append(n.logs, j.log)
		from = e.End
	}
	return ctx.Err()
}

// awaitLimit waits until the limit on uploads has room that no segment wants (J3). The caller charges its piece to the
// turn. The wait ends with the round's time, so that the pieces which were read before it are not sent much later.
func (n *lane) awaitLimit(ctx context.Context) (_ *ratelimit.Turn, granted bool) {
	turn := n.cfg.Limit.Take(0)
	if turn.HasBegun() {
		return turn, true
	}
	began := time.Now()
	defer func() { n.sending = n.sending.Add(time.Since(began)) }()
	if !n.isStopping() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, n.deadline())
		defer cancel()
	}
	for turn.Wait(ctx) == nil {
		if !n.cfg.Archiver.IsUploading() {
			return turn, true
		}
		// A segment's turn that waited behind this one has begun at the same time. So the lane goes on only if a new turn
		// need not wait, because only then does it take nothing from the segments.
		turn = n.cfg.Limit.Take(0)
		if turn.HasBegun() {
			return turn, true
		}
	}
	return nil, false
}

func (n *lane) isFull() bool {
	return len(n.data)+len(n.entries)*journalobject.EntryBytes >= objectBytes || len(n.entries) == journalobject.PiecesMax
}

// put writes the pieces as one object.
func (n *lane) put(ctx context.Context) error {
	if len(n.entries) == 0 {
		return nil
	}
	name := journalobject.Name{Series: n.series, CutMs: n.uniqueCutMs(), Broker: n.self(), Pieces: int32(len(n.entries))}
	object := journalobject.AppendEntries(n.data, n.entries)
	err := n.putUnlessInTheWay(ctx, name.Key(n.layout), object)
	n.notePut(err)
	if err != nil {
		return err
	}
	n.stored.Add(int64(len(object)))
	n.storedBytes.Add(int64(len(object)))
	for i, e := range n.entries {
		n.ledger.advance(n.logs[i], tip{e.End, e.Epoch})
	}
	n.data, n.entries, n.logs = object[:0], n.entries[:0], n.logs[:0]
	return nil
}

// putUnlessInTheWay cancels the PUT and returns errYields as soon as it holds up a segment (J3).
func (n *lane) putUnlessInTheWay(ctx context.Context, key string, object []byte) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		for chans.Sleep(ctx, yieldPoll) {
			if n.holdsUpSegments() {
				cancel(errYields)
			}
		}
	})
	options := objstore.PutOptions{IfAbsent: true, CRC32C: objstore.CRC32C(object), HasCRC: true, Pace: &n.pace}
	_, err := n.cfg.Store.Put(ctx, key, objstore.NewBytesBody(object), options)
	if err != nil && errors.Is(context.Cause(ctx), errYields) {
		return errYields
	}
	return err
}

// holdsUpSegments reports whether a segment is uploaded beside a round that is slow, or on a link that is known to be
// narrow. A round that catches up takes long on any link, so it is slow only if its speed is low too.
func (n *lane) holdsUpSegments() bool {
	took := time.Since(n.sending)
	isSlow := took > slowAfter(n.mode.interval) && !carriesTwice(n.pace.sent.Load(), took, n.ledger.writeRate)
	return !n.isStopping() && (isSlow || n.yielding.lasts(time.Now())) && n.cfg.Archiver.IsUploading()
}

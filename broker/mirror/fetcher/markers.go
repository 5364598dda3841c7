package fetcher

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"strandline/broker/mirror"
	"strandline/broker/storage/producerstate"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

const (
	// noteInterval is the shortest time between two requests that store source leaders, and noteRetryPause the time after
	// a failed one.
	noteInterval   = 200 * time.Millisecond
	noteRetryPause = 5 * time.Second
	notesPerSubmit = 1000
)

// checkMarkers returns a stopError if the offsets that an answer lacks may have held the marker of an open transaction.
// If an abort marker were missed, the producer's next commit would commit the aborted records here.
//
// What an answer shows counts for more than delete.retention.ms, which may have been lower for a while. The gap may
// then lie in an earlier answer.
func (c *copier) checkMarkers(l *fetchLoop, a answer) error {
	for _, txn := range c.log.OpenTxns() {
		isProducer := func(id cluster.ProducerID) bool { return id|producerstate.MirroredBit == txn.ProducerID }
		doubtful := a.ShowsLostMarker(isProducer, txn.ProducerEpoch) ||
			(a.MayLackMarker(isProducer) && !c.markerIsKept(txn))
		if txn.Last < c.log.LogStartOffset() || !doubtful {
			continue
		}
		if err := a.Verify(); err != nil {
			return err
		}
		if err := c.checkTxnHasBatch(l, txn); err != nil {
			return err
		}
	}
	return nil
}

// markerIsKept must be called after the answer has arrived, so that the source's retention has run for no longer than
// it counts.
func (c *copier) markerIsKept(txn producerstate.OpenTxn) bool {
	settings := c.log.Settings()
	_, syncedAt := c.m.host.topicState(c.id.Topic)
	if own := c.syncedAt(); own.After(syncedAt) {
		syncedAt = own
	}
	q := mirror.MarkerQuestion{
		LastBatch:       txn.Last,
		LogEnd:          c.log.LogEndOffset(),
		Served:          c.served,
		Broker:          c.leader.broker,
		Epoch:           c.leader.epoch,
		Cleaner:         c.cleaner,
		DeleteRetention: settings.DeleteRetention,
		SyncedAt:        syncedAt,
	}
	if b := c.lastBatches[txn.ProducerID]; b.last == txn.Last {
		q.AskedAt = b.askedAt
	}
	return settings.CleanupPolicy.Compact() && q.MarkerIsKept(time.Now())
}

// checkTxnHasBatch looks for a batch of an open transaction at the source. Compaction keeps the marker while any of
// them exists, even an empty one.
func (c *copier) checkTxnHasBatch(l *fetchLoop, txn producerstate.OpenTxn) error {
	for _, offset := range []cluster.Offset{txn.Last, txn.First} {
		a, err := l.fetchBatches(c, offset, oneBatch)
		if err != nil || a.logStart > txn.Last { // our log start will pass the transaction too
			return err
		}
		if len(a.Records) == 0 && a.logStart <= offset {
			return errNoRecords
		}
		for b := range a.Batches {
			if b.BaseOffset() <= offset && b.IsTransactional() {
				return nil
			}
		}
	}
	return stopf(
		remedyPauseCompaction,
		"the source compacted the transaction at offset %d of partition %d before its marker was copied, so its outcome is unknown",
		txn.First,
		c.id.Partition,
	)
}

// noteSourceLeader records which leader has served an answer, before its batches are appended. Only the transactions of
// compacted topics need that, and only once for each leader.
func (c *copier) noteSourceLeader(a answer, asked time.Time) {
	if c.served != nil && c.served.Broker == c.leader.broker && c.served.Epoch == c.leader.epoch {
		return
	}
	if !c.cleaner.KeepsMarkers || !a.HasTransactions() {
		return
	}
	c.served = &request.SourceLeader{
		Broker:  c.leader.broker,
		Epoch:   c.leader.epoch,
		From:    a.From,
		SinceMs: asked.UnixMilli(),
		End:     a.highWatermark,
		Tiered:  c.cleaner.Tiered,
	}
	c.m.leaderNotes.add(c.id, leaderNote{c.log, *c.served})
}

// servedBatch is a batch of a transaction, with a moment at which the source still had it.
type servedBatch struct {
	last    cluster.Offset
	askedAt time.Time
}

// noteLastBatches updates lastBatches with an answer that was appended.
func (c *copier) noteLastBatches(a answer, asked time.Time) {
	if !c.cleaner.KeepsMarkers {
		return
	}
	noted := map[cluster.ProducerID]servedBatch{}
	for _, txn := range c.log.OpenTxns() {
		noted[txn.ProducerID] = c.lastBatches[txn.ProducerID]
		if txn.Last >= a.From {
			noted[txn.ProducerID] = servedBatch{txn.Last, asked}
		}
	}
	c.lastBatches = noted
}

// leaderNote is a source leader that is not in the metadata yet. It is worth storing while its log is valid.
type leaderNote struct {
	log    leaderLog
	source request.SourceLeader
}

// leaderNotes queues source leaders for the metadata, where this broker finds them after a restart, and the next leader
// after an election. Copying does not wait for that: without a note, the mirror only stops where it could have gone on.
type leaderNotes struct {
	added chan struct{}

	mu      sync.Mutex
	pending map[cluster.TopicPartition]leaderNote
}

func (n *leaderNotes) add(id cluster.TopicPartition, note leaderNote) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending[id] = note
	chans.Signal(n.added)
}

// unstored forgets the notes that are stored or outdated, and returns the others.
func (m *mirrorFetcher) unstored() (notes []request.PartitionSourceLeader) {
	n := &m.leaderNotes
	n.mu.Lock()
	pending := maps.Clone(n.pending)
	n.mu.Unlock()
	for id, note := range pending {
		// Read the epoch before the log is checked. The epoch then belongs to the leadership that made the note.
		stored, epoch := m.host.sourceLeader(m.name, id)
		if note.log.Err() == nil && (stored == nil || *stored != note.source) {
			notes = append(notes, request.PartitionSourceLeader{Partition: id, LeaderEpoch: epoch, Source: note.source})
			continue
		}
		n.mu.Lock()
		if n.pending[id].source == note.source {
			delete(n.pending, id)
		}
		n.mu.Unlock()
	}
	return notes
}

// storeLeaderNotes runs until the mirror ends.
func (m *mirrorFetcher) storeLeaderNotes() {
	for m.ctx.Err() == nil {
		notes := m.unstored()
		if len(notes) == 0 {
			select {
			case <-m.ctx.Done():
			case <-m.leaderNotes.added:
			}
			continue
		}
		pause := noteInterval
		if err := m.submitLeaderNotes(notes); err != nil {
			m.logger.Debug("cannot store the source's leaders", "error", err)
			pause = noteRetryPause
		}
		chans.Sleep(m.ctx, pause)
	}
}

func (m *mirrorFetcher) submitLeaderNotes(notes []request.PartitionSourceLeader) error {
	ctx, cancel := context.WithTimeout(m.ctx, localTimeout)
	defer cancel()
	for some := range slices.Chunk(notes, notesPerSubmit) {
		if err := m.host.submit(ctx, request.NoteSourceLeaders{Mirror: m.name, Partitions: some}); err != nil {
			return err
		}
	}
	m.logger.Debug("the source's leaders are stored", "partitions", len(notes))
	return nil
}

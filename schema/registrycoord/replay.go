package registrycoord

import (
	"bytes"
	"context"
	"fmt"

	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/schema/registry"
)

const (
	readMethod   = "schemas.read"
	readMaxBytes = 1 << 20
)

// replayPosition says how far a broker has applied the registry's log, and the leader epoch of the last applied record.
type replayPosition struct {
	Topic cluster.TopicID     `json:"topic"`
	Next  cluster.Offset      `json:"next"`
	Epoch cluster.LeaderEpoch `json:"epoch"`
}

type readRequest struct {
	Leadership leadership     `json:"tenure"`
	From       replayPosition `json:"from"`
}

// readResponse holds committed records from the leader's log.
type readResponse struct {
	Reset   bool           `json:"reset"` // Records begin at the log's start, so the replay must restart (L3)
	Records []record       `json:"records"`
	To      replayPosition `json:"to"`
	Last    bool           `json:"last"` // To is the high watermark
}

type record struct {
	Offset cluster.Offset `json:"offset"`
	Value  []byte         `json:"value"`
}

func (r *Registry) catchUp(ctx context.Context) error {
	at, exists, err := r.findLeader(ctx)
	if err != nil || !exists {
		return err
	}
	return r.replayFromLeader(ctx, at)
}

// replayFromLeader applies the leader's log up to its high watermark. Records applied before an error are kept.
func (r *Registry) replayFromLeader(ctx context.Context, at leadership) error {
	leave, err := acquireSemaphore(ctx, r.replaying)
	if err != nil {
		return err
	}
	defer leave()
	for {
		var p readResponse
		q := readRequest{at, r.replay}
		if at.Leader == r.cfg.Self {
			p, err = r.readAsLeader(ctx, q)
		} else {
			p, err = callLeader[readResponse](ctx, r, at, readMethod, q)
		}
		if err == nil {
			err = r.apply(p)
		}
		if err != nil || p.Last {
			return err
		}
	}
}

func (r *Registry) apply(p readResponse) error {
	if !p.Reset && p.To == r.replay {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state = r.state.Clone()
	if p.Reset {
		r.state = registry.New()
	}
	for _, rec := range p.Records {
		if err := r.state.Apply(rec.Offset, rec.Value); err != nil {
			r.state, r.replay = registry.New(), replayPosition{}
			return unavailableError(err)
		}
	}
	r.replay = p.To
	return nil
}

func (r *Registry) readAsLeader(ctx context.Context, q readRequest) (out readResponse, _ error) {
	log, err := r.cfg.Replica(q.Leadership.partition())
	if err != nil {
		return out, err
	}
	if err := log.CheckWritable(); err != nil { // until the log is writable, the object store may have newer schemas
		return out, err
	}
	// This fails until a new leader's high watermark covers all that its predecessor committed.
	end, err := log.ListOffset(ctx, partition.ListOffsetRequest{
		Timestamp:          partition.LatestTimestamp,
		Replica:            cluster.NoBroker,
		CurrentLeaderEpoch: q.Leadership.Epoch,
	})
	if err != nil {
		return out, err
	}
	out.To = q.From
	if epoch, known := log.EpochAt(q.From.Next - 1); q.From.Topic != q.Leadership.Topic || q.From.Next > end.Offset ||
		(known && q.From.Epoch != cluster.NoLeaderEpoch && epoch != q.From.Epoch) {
		out.Reset, out.To = true, replayPosition{q.Leadership.Topic, log.LogStartOffset(), cluster.NoLeaderEpoch}
	}
	if out.To.Next < end.Offset {
		err = out.readRecords(ctx, log, q.Leadership.Epoch)
	}
	out.Last = out.To.Next >= end.Offset
	return out, err
}

// readRecords adds the records from r.To on, from either tier.
func (r *readResponse) readRecords(ctx context.Context, log *partition.Partition, epoch cluster.LeaderEpoch) error {
	req := partition.ReadRequest{
		Offset:             r.To.Next,
		MaxBytes:           readMaxBytes,
		MinOneBatch:        true,
		CurrentLeaderEpoch: epoch,
		LastFetchedEpoch:   cluster.NoLeaderEpoch,
		Replica:            cluster.NoBroker,
	}
	read, err := log.Read(req)
	if err == nil && read.Remote {
		read, err = log.ReadRemote(ctx, req)
	}
	if err != nil {
		return err
	}
	rest, err := read.CopyAndRelease()
	decoder := recordbatch.NewDecoder(recordbatch.DecodedBytesMax)
	for len(rest) > 0 && err == nil {
		var batch recordbatch.Batch
		if batch, rest, err = recordbatch.First(rest); err == nil {
			err = r.addBatch(batch, decoder)
		}
	}
	if err != nil {
		return fmt.Errorf("reading %s at offset %d: %w", cluster.SchemasTopic, r.To.Next, err)
	}
	if next := min(read.NextOffset, read.HighWatermark); next > r.To.Next { // skip offsets that were lost in a recovery
		r.To.Next, r.To.Epoch = next, cluster.NoLeaderEpoch
	}
	if r.To.Next == req.Offset {
		return fmt.Errorf("the store has not yet delivered offset %d of %s", req.Offset, cluster.SchemasTopic)
	}
	return nil
}

func (r *readResponse) addBatch(batch recordbatch.Batch, decoder *recordbatch.Decoder) error {
	if err := batch.Verify(); err != nil || batch.NextOffset() <= r.To.Next {
		return err
	}
	for rec, err := range decoder.Records(batch) {
		if err != nil {
			return err
		}
		r.Records = append(r.Records, record{rec.Offset, bytes.Clone(rec.Value)})
	}
	r.To.Next, r.To.Epoch = batch.NextOffset(), batch.PartitionLeaderEpoch()
	return nil
}

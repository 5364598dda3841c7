package registrycoord

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/peer"
	"strandline/metadata/request"
	"strandline/schema/registry"
)

const changeMethod = "schemas.change"

type changeRequest struct {
	Leadership leadership      `json:"tenure"`
	Change     registry.Change `json:"change"`
}

// changeResponse is the leader's answer to a change. After a Failure, the change may be retried.
type changeResponse struct {
	Outcome registry.Outcome `json:"outcome"`
	Refusal *registry.Error  `json:"refusal"`
	Failure string           `json:"failure"`
	Unknown bool             `json:"unknown"` // the change may be committed in spite of the Failure
}

var errUncommitted = errors.New("the replicas have not confirmed the record")

func (r *Registry) sendChangeToLeader(ctx context.Context, q changeRequest) changeResponse {
	if q.Leadership.Leader == r.cfg.Self {
		return r.changeAsLeader(ctx, q)
	}
	v, err := callLeader[changeResponse](ctx, r, q.Leadership, changeMethod, q)
	if err != nil {
		unsent := errors.Is(err, peer.ErrNoAddress) || errors.As(err, new(*peer.DialError))
		return changeResponse{Failure: err.Error(), Unknown: !unsent && !errors.As(err, new(*peer.RemoteError))}
	}
	return v
}

func (r *Registry) changeAsLeader(ctx context.Context, q changeRequest) (v changeResponse) {
	var err error
	if v.Outcome, err = r.reviewAndCommit(ctx, q); errors.Is(err, registry.ErrReservationNotStored) {
		err = fmt.Errorf("%w: %s", err, cmp.Or(r.cfg.Upload(ctx, q.Leadership.partition()), "it is being uploaded"))
	}
	if err != nil && !errors.As(err, &v.Refusal) {
		v.Failure, v.Unknown = err.Error(), errors.Is(err, errUncommitted)
	}
	return v
}

// reviewAndCommit parses and checks a change without holding r.deciding (L5), and then commits it. It retries if the
// subject changed in between.
func (r *Registry) reviewAndCommit(ctx context.Context, q changeRequest) (out registry.Outcome, err error) {
	for err = registry.ErrStaleReview; errors.Is(err, registry.ErrStaleReview); {
		if err = r.replayFromLeader(ctx, q.Leadership); err == nil {
			err = r.runQuery(ctx, func(s *registry.State) (err error) {
				q.Change, err = s.Review(q.Change)
				return err
			})
		}
		if err == nil {
			out, err = r.commit(ctx, q)
		}
	}
	return out, err
}

// commit decides a reviewed change and appends its records (L2).
func (r *Registry) commit(ctx context.Context, q changeRequest) (out registry.Outcome, _ error) {
	log, err := r.cfg.Replica(q.Leadership.partition())
	if err != nil {
		return out, err
	}
	leave, err := acquireSemaphore(ctx, r.deciding)
	if err != nil {
		return out, err
	}
	defer leave()
	for {
		if err := r.replayFromLeader(ctx, q.Leadership); err != nil {
			return out, err
		}
		s, replay := r.current()
		lastID := r.cfg.Image().LastSchemaID() // read second, because a mirror skips ids before it ends
		if replay.Topic != q.Leadership.Topic || replay.Next != log.LogEndOffset() {
			return out, errors.New("the replicas have not confirmed an earlier change")
		}
		uploads := log.Settings().Tiered && !r.cfg.Attached // a branch cannot store a reservation, and needs none
		d, err := s.Decide(q.Change, registry.IDContext{
			LastID:     lastID,
			Tiered:     uploads,
			Stored:     r.cfg.Stored(q.Leadership.partition()),
			LocalStart: log.LocalLogStartOffset(),
		})
		if err == nil && d.Record != nil && d.Record.ID > lastID {
			if _, err := r.cfg.Submit(ctx, request.NoteSchemaID{ID: d.Record.ID}); err != nil {
				return out, fmt.Errorf("the controller has not noted the id: %w", err)
			}
		}
		if err == nil && d.Record != nil {
			err = r.append(ctx, log, q.Leadership, d.Record)
		}
		if err != nil || !d.Again {
			return d.Outcome, err
		}
	}
}

func (r *Registry) append(ctx context.Context, log *partition.Partition, at leadership, rec *registry.Record) error {
	value, err := json.Marshal(rec)
	if err != nil {
		return err
	}
	batch := recordbatch.NewBuilder(recordbatch.Options{})
	batch.Add(r.cfg.Now().UnixMilli(), nil, value)
	_, ack, err := log.Append(partition.AppendRequest{
		Records:            batch.Build(),
		CurrentLeaderEpoch: at.Epoch,
		RequiredAcks:       -1,
	})
	if err != nil || ack == nil {
		return err
	}
	select {
	case <-ack.Done():
		err = ack.Err()
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errUncommitted, err)
	}
	return nil
}

package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/topic"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
	"strandline/tiering/flush"
)

// recordsPerRequest makes a request about 4 MB.
const recordsPerRequest = 100_000

// Request names the records to erase.
type Request struct {
	Topic string
	// Records may be in any order. Those that are gone already are skipped.
	Records []report.RecordID
	// Force allows the erasure of a partition's last record.
	Force bool
	// Limited says that the user has given --timeout. It then also bounds the wait for the proof, and for a rewrite that
	// stalls.
	Limited bool
	// Progress, if set, gets the objects and bytes that are rewritten so far, and the size of all that may be.
	Progress func(objects, bytes, totalBytes int64)
	// OnRewritten, if set, is called when only the proof is left.
	OnRewritten func()
}

// Proof says that neither the store nor any broker has the records' bytes.
type Proof struct {
	At time.Time
	// Outcome counts what this run is known to have rewritten. It can miss an object whose leader has crashed.
	erasure.Outcome
}

// Unseen names the copies that a Proof does not cover.
const Unseen = "the proof cannot see the bucket's old versions and second copy, backups of disks, removed brokers, stray files outside the topic's folders, deleted topics that the recovery window keeps, a mirror's source, other mirrors, attached clusters, branches, tables and dead letters"

// Cost is what an erasure would rewrite, at most.
type Cost struct {
	Records, Objects, Bytes int64
	// NotUploaded counts the records whose objects do not exist yet.
	NotUploaded int64
	// Warning is why Run would need Force, or "".
	Warning string
}

// Check returns why the topic or the caller's rights rule an erasure out. Call it before a search, which can take days.
// A protected topic passes unless execute is set.
func Check(ctx context.Context, c *client.Flags, name string, execute bool) error {
	_, err := open(ctx, c, Request{Topic: name}, execute)
	return err
}

// Preview changes nothing.
func Preview(ctx context.Context, c *client.Flags, r Request) (Cost, error) {
	s, err := open(ctx, c, r, false)
	if err != nil {
		return Cost{}, err
	}
	warning, err := s.checkLogEnds(ctx)
	if err != nil {
		return Cost{}, err
	}
	plan, err := s.plan(ctx, s.records)
	if err != nil {
		return Cost{}, err
	}
	cost := costOf(plan, s.records)
	cost.Warning = warning
	s.warnOfNamesake()
	return cost, nil
}

// Run erases the records and waits for the proof. After an error, some may be erased; the same call completes that.
func Run(ctx context.Context, c *client.Flags, r Request) (Proof, error) {
	s, err := open(ctx, c, r, true)
	if err != nil {
		return Proof{}, err
	}
	plan, err := s.prepare(ctx)
	if err != nil {
		return Proof{}, fmt.Errorf("%w; this run has erased nothing", err)
	}
	if err := s.rewrite(ctx, plan); err != nil {
		return Proof{}, fmt.Errorf("%w; the erasure is incomplete, and the brokers have confirmed the removal of %s",
			err, output.Pluralize(s.outcome.Records, "record"))
	}
	if r.OnRewritten != nil {
		r.OnRewritten()
	}
	if len(r.Records) > 0 {
		c.Notef("consumers can no longer read the records; waiting until their bytes are gone")
	}
	if err := s.prove(ctx); err != nil {
		return Proof{}, fmt.Errorf("the bytes are not gone yet: %w; run the command again for the proof", err)
	}
	s.warnOfNamesake()
	return Proof{At: time.Now(), Outcome: s.outcome}, nil
}

// open asks whether the topic allows an erasure, and sorts the records. changes is erasure.Request.Changes.
func open(ctx context.Context, c *client.Flags, r Request, changes bool) (*session, error) {
	s := &session{Flags: c, request: r}
	s.act = s.actOverKafka
	var plan erasure.Plan
	var unreachable error
	err := s.await(ctx, func() (_ look, err error) {
		plan, err = ask[erasure.Plan](ctx, s, cluster.NoBroker, erasure.PlanPath, erasure.Request{Changes: changes})
		if !errors.As(err, new(obstacleError)) {
			unreachable, err = err, nil // a wrong address or login fails at once, as in other commands
		}
		return failed(err)
	})
	if err = errors.Join(err, unreachable); err != nil {
		return nil, err
	}
	s.topicID = plan.TopicID
	s.hasNamesake = plan.HasNamesake
	s.records, err = sortByPartition(r.Records, len(plan.Partitions))
	return s, err
}

func (s *session) warnOfNamesake() {
	if s.hasNamesake {
		s.Notef("warning: a deleted topic with this name can still be brought back, and the erasure does not cover it; " +
			"`strandline tier status` says for how long, and a lower remote.recovery.window.ms ends that")
	}
}

func (s *session) checkLogEnds(ctx context.Context) (warning string, _ error) {
	err := s.await(ctx, func() (look, error) {
		t, err := topic.Status(ctx, s.Flags, s.request.Topic)
		if err == nil && len(t.Partitions) < len(s.records) {
			err = errors.New("the broker does not know all partitions yet")
		}
		if err == nil {
			warning, err = checkLogEnds(s.records, t.Partitions)
		}
		return failed(err)
	})
	return warning, err
}

// plan returns the objects that hold some records, and the state of each partition.
func (s *session) plan(ctx context.Context, records [][]erasure.Record) ([]erasure.PartitionPlan, error) {
	all := make([]erasure.PartitionPlan, len(s.records))
	// A long list takes several requests. An empty one takes one too, for the state of the partitions.
	for rest, first := slices.Concat(records...), true; first || len(rest) > 0; first = false {
		r := erasure.Request{Records: rest[:min(len(rest), recordsPerRequest)]}
		rest = rest[len(r.Records):]
		var plan erasure.Plan
		if err := s.await(ctx, func() (_ look, err error) {
			plan, err = ask[erasure.Plan](ctx, s, cluster.NoBroker, erasure.PlanPath, r)
			return failed(err)
		}); err != nil {
			return nil, err
		}
		for p, now := range plan.Partitions[:len(all)] { // partitions that were added since have none of the records
			now.Objects = append(all[p].Objects, now.Objects...)
			all[p] = now
		}
	}
	return all, nil
}

func costOf(plan []erasure.PartitionPlan, records [][]erasure.Record) (cost Cost) {
	for p, part := range plan {
		cost.Records += int64(len(records[p]))
		cost.NotUploaded += int64(len(notUploaded(part, records[p])))
		counted := map[cluster.Offset]bool{} // the requests for a long list can name an object twice
		for _, o := range part.Objects {
			if !counted[o.Base] {
				counted[o.Base] = true
				cost.Objects++
				cost.Bytes += o.Bytes
			}
		}
	}
	return cost
}

func notUploaded(part erasure.PartitionPlan, records []erasure.Record) []erasure.Record {
	return erasure.From(records, max(part.RemoteEnd, part.LogStart))
}

// prepare brings the records into the store, and makes every refusal that needs no object's content.
func (s *session) prepare(ctx context.Context) ([]erasure.PartitionPlan, error) {
	warning, err := s.checkLogEnds(ctx)
	if err != nil {
		return nil, err
	}
	if warning != "" && !s.request.Force {
		return nil, erasure.Refusal(warning)
	}
	var flushed flush.Progress
	if err := s.await(ctx, func() (_ look, err error) {
		flushed, err = s.flush(ctx, s.request.Topic)
		return failed(err)
	}); err != nil {
		return nil, err
	}
	plan, err := s.plan(ctx, s.records)
	if err != nil {
		return nil, err
	}
	for p, part := range plan {
		if late := notUploaded(part, s.records[p]); len(late) > 0 {
			return nil, erasure.Refusal(fmt.Sprintf("offset %d of partition %d is not in the store%s",
				late[0].Offset, p, gapReason(flushed, s.request.Topic, int32(p))))
		}
	}
	return plan, nil
}

// gapReason returns why a flush has left records of a partition out, after a colon, or "".
func gapReason(flushed flush.Progress, name string, partition int32) string {
	for _, gap := range flushed.NotCovered {
		if gap.Topic == name && (gap.Partition == partition || gap.Partition < 0) {
			return ": " + gap.Reason
		}
	}
	return ""
}

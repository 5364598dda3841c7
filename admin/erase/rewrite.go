package erase

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
)

// failurePause is the wait before a failed job is started again.
const failurePause = time.Second

// rewrite has all leaders work at once, each on one partition after the other.
func (s *session) rewrite(ctx context.Context, plan []erasure.PartitionPlan) error {
	copies, err := s.findTrimmedSegments(ctx, plan)
	if err != nil {
		return err
	}
	byLeader := map[cluster.BrokerID][]erasure.Work{}
	for p, part := range plan {
		w := erasure.Work{Partition: int32(p), Records: s.records[p], RaiseFloor: needsHigherFloor(int32(p), part, copies)}
		if len(part.Objects) > 0 || w.RaiseFloor {
			byLeader[part.Leader] = append(byLeader[part.Leader], w)
		}
	}
	cost := costOf(plan, s.records)
	// The brokers' events take the topic and the count from the query, once for each run.
	path := erasure.RewritePath + "?" + url.Values{
		"run":     {cluster.NewUUID().String()},
		"topic":   {s.request.Topic},
		"records": {strconv.FormatInt(cost.Records, 10)},
	}.Encode()
	leaders, ctx := errgroup.WithContext(ctx)
	for leader, works := range byLeader {
		leaders.Go(func() error {
			for _, w := range works {
				r := &partitionRewrite{session: s, path: path, totalBytes: cost.Bytes, left: w, leader: leader}
				if err := s.await(ctx, func() (look, error) { return r.advance(ctx) }); err != nil {
					return fmt.Errorf("partition %d: %w", w.Partition, err)
				}
			}
			return nil
		})
	}
	return leaders.Wait()
}

// findTrimmedSegments asks the brokers for the segments that begin below a log start.
func (s *session) findTrimmedSegments(ctx context.Context, plan []erasure.PartitionPlan) ([]erasure.Copy, error) {
	var r erasure.Request
	for _, part := range plan {
		r.Below = append(r.Below, part.LogStart)
	}
	if slices.Max(r.Below) == 0 {
		return nil, nil
	}
	var copies []erasure.Copy
	err := s.await(ctx, func() (_ look, err error) {
		copies, err = ask[[]erasure.Copy](ctx, s, cluster.NoBroker, erasure.BrokersPath, r)
		return failed(err)
	})
	return copies, err
}

// needsHigherFloor reports whether a replica may keep trimmed records that no object has, as after a trim in the active
// segment. The replica keeps that segment until the floor passes the segment's start.
func needsHigherFloor(partition int32, part erasure.PartitionPlan, copies []erasure.Copy) bool {
	return part.LogStart > 0 && part.Floor <= part.LogStart && slices.ContainsFunc(copies, func(c erasure.Copy) bool {
		_, has := c.Segments[partition]
		return has || c.Unseen
	})
}

// partitionRewrite follows one partition's work through its leaders. A job on a leader does a bounded share of it.
type partitionRewrite struct {
	*session
	path       string
	totalBytes int64
	left       erasure.Work
	// reached is the end of the last object that is done, and failingSince the time of the first failed job after it.
	reached      cluster.Offset
	failingSince time.Time

	// leader is cluster.NoBroker while it must be looked up.
	leader cluster.BrokerID
	// These describe the running job. job is "" if there is none.
	job string
	// sent is the offset below which the job has all records.
	sent cluster.Offset
	last erasure.Progress
}

// advance starts a job or asks the running one how far it has come. After any failure, the next call starts a new job
// with the records that are left.
func (r *partitionRewrite) advance(ctx context.Context) (look, error) {
	request, err := r.nextRequest(ctx)
	if err != nil {
		return failed(err)
	}
	now, err := ask[erasure.Progress](ctx, r.session, r.leader, r.path, request)
	if err != nil {
		r.job, r.leader = "", cluster.NoBroker
		return failed(err)
	}
	l := look{
		waitsFor:   fmt.Sprintf("partition %d: broker %d %s", r.left.Partition, r.leader, now.Doing),
		progressed: now.Steps > r.last.Steps,
		patient:    true,
	}
	if now.Next > r.reached {
		r.reached, r.failingSince = now.Next, time.Time{}
	}
	r.count(now)
	// The job's last object can have more records than the job was sent.
	r.left.Records = erasure.From(r.left.Records, min(now.Next, r.sent))
	if !now.Ended {
		return l, nil
	}
	r.job = ""
	switch {
	case now.Refusal != "":
		return l, now.Refusal
	case now.Failure != "":
		r.leader = cluster.NoBroker
		return l, r.noteFailure(ctx, now.Failure)
	}
	// The job is complete. Next may lie before its last records, as when those were below the log start.
	r.left.Records = erasure.From(r.left.Records, r.sent)
	l.progressed = true
	if len(r.left.Records) == 0 {
		l.waitsFor = ""
	}
	return l, nil
}

// noteFailure returns the error of a failed job. Jobs that fail again and again move bytes too, which passes for
// progress. So the error is final once they have failed for the whole timeout.
func (r *partitionRewrite) noteFailure(ctx context.Context, why string) error {
	if r.failingSince.IsZero() {
		r.failingSince = time.Now()
	}
	if time.Since(r.failingSince) >= r.Timeout {
		return erasure.Refusal(fmt.Sprintf("the rewrite has failed for %s (--timeout): %s", r.Timeout, why))
	}
	chans.Sleep(ctx, failurePause)
	return errors.New(why)
}

func (r *partitionRewrite) nextRequest(ctx context.Context) (erasure.Request, error) {
	if r.job != "" {
		return erasure.Request{Job: r.job}, nil
	}
	if r.leader == cluster.NoBroker {
		plan, err := ask[erasure.Plan](ctx, r.session, cluster.NoBroker, erasure.PlanPath, erasure.Request{})
		if err != nil {
			return erasure.Request{}, err
		}
		r.leader = plan.Partitions[r.left.Partition].Leader
	}
	if r.leader == cluster.NoBroker {
		return erasure.Request{}, errors.New("it has no leader; see `strandline cluster status`")
	}
	w := r.left
	w.Records = w.Records[:min(len(w.Records), recordsPerRequest)]
	if len(w.Records) > 0 {
		r.sent = w.Records[len(w.Records)-1].Offset + 1
	}
	r.job, r.last = cluster.NewUUID().String(), erasure.Progress{}
	return erasure.Request{Job: r.job, Work: &w}, nil
}

// count adds what the job has done since its last answer to the run's outcome.
func (r *partitionRewrite) count(now erasure.Progress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcome.Add(erasure.Outcome{
		Records: now.Records - r.last.Records,
		Objects: now.Objects - r.last.Objects,
		Bytes:   now.Bytes - r.last.Bytes,
	})
	r.last = now
	if r.request.Progress != nil {
		r.request.Progress(r.outcome.Objects, r.outcome.Bytes, r.totalBytes)
	}
}

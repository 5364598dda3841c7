package erasure

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// answerDelay is how long a request waits for its job to end, which spares small jobs a second request.
	answerDelay = 300 * time.Millisecond
	// jobTTL is how long a job outlives its command's last request.
	jobTTL = time.Minute
)

var errJobUnknown = errors.New("the broker has forgotten the rewrite, as after a restart")

// job does one Work in the background, because a large object outlasts a request.
type job struct {
	ended  chan struct{}
	expiry *time.Timer
	steps  atomic.Int64

	mu       sync.Mutex
	progress Progress
}

func (j *job) update(change func(*Progress)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.progress)
	j.steps.Add(1)
}

// advance starts a job if there is work, and returns how far the job has come.
func (s *Service) advance(ctx context.Context, t *image.Topic, id string, w *Work) (Progress, error) {
	j, err := s.jobFor(t, id, w)
	if err != nil {
		return Progress{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerDelay)
	defer cancel()
	select {
	case <-j.ended:
	case <-ctx.Done():
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.progress.Steps = j.steps.Load()
	return j.progress, nil
}

func (s *Service) jobFor(t *image.Topic, id string, w *Work) (*job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id = t.ID.String() + id // the caller's rights are known only for this topic
	if j := s.jobs[id]; j != nil {
		j.expiry.Reset(jobTTL)
		return j, nil
	}
	if w == nil || s.ctx.Err() != nil {
		return nil, errJobUnknown
	}
	ctx, cancel := context.WithCancel(s.ctx)
	j := &job{ended: make(chan struct{}), progress: Progress{Doing: "waits for another erasure"}}
	j.expiry = time.AfterFunc(jobTTL, func() {
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.jobs, id)
	})
	s.jobs[id] = j
	s.running.Go(func() {
		defer close(j.ended)
		err := s.work(ctx, j, t, *w)
		j.update(func(p *Progress) {
			p.Ended = true
			if !errors.As(err, &p.Refusal) && err != nil {
				p.Failure = err.Error()
			}
		})
	})
	return j, nil
}

func (s *Service) work(ctx context.Context, j *job, t *image.Topic, w Work) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	tp := cluster.TopicPartition{Topic: t.ID, Partition: w.Partition}
	sum, _ := s.cfg.Catalog.Summary(tp)
	if late := From(w.Records, max(sum.RemoteEnd, sum.LogStart)); len(late) > 0 {
		return Refusal(fmt.Sprintf("offset %d is not uploaded yet; see `strandline tier flush`", late[0].Offset))
	}
	for o, err := range s.objectsOf(tp, w) {
		if err == nil {
			err = s.rewrite(ctx, j, t, o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) rewrite(ctx context.Context, j *job, t *image.Topic, o Object) error {
	base, last := o.Segment.Base, o.Segment.End-1
	j.update(func(p *Progress) {
		p.Doing = fmt.Sprintf("rewrites offsets %d to %d; if that stalls, see `strandline tier status`", base, last)
	})
	if _, err := s.admit(ctx, Request{Topic: t.Name, TopicID: t.ID, Changes: true}); err != nil {
		return err
	}
	// Below a higher floor, the replicas would stop serving what may be the only good copy of a bad object.
	sum, _ := s.cfg.Catalog.Summary(o.Partition)
	if damage := s.cfg.Damage(o.Partition); damage != nil && o.Segment.End > sum.Floor {
		return damage
	}
	o.OnProgress = func() { j.steps.Add(1) }
	out, err := s.cfg.Rewrite(ctx, o)
	if err != nil {
		return err
	}
	if out.Objects > 0 {
		s.cfg.Logger.Info("records erased from an object", "topic", t.Name, "partition", o.Partition.Partition,
			"base_offset", base, "end_offset", o.Segment.End, "records", out.Records)
	}
	j.update(func(p *Progress) {
		p.Add(out)
		p.Next = o.Segment.End
	})
	return nil
}

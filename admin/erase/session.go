package erase

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/tier"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
	"strandline/tiering/flush"
)

const (
	// A wait looks again after a tenth of its length so far, within these bounds.
	pauseMin, pauseMax = 200 * time.Millisecond, 10 * time.Second
	// noteInterval is the least time between two notes about a wait.
	noteInterval = 10 * time.Second
)

// session is one run's way to the brokers.
type session struct {
	*client.Flags
	// act sends an action to one broker, or to a bootstrap server if that is cluster.NoBroker.
	act     func(ctx context.Context, broker cluster.BrokerID, path string, body, result any) error
	request Request
	topicID cluster.TopicID
	// hasNamesake is erasure.Plan.HasNamesake.
	hasNamesake bool
	// records has the records of each partition, by offset.
	records [][]erasure.Record

	// mu guards outcome, and keeps the notes of several leaders apart.
	mu      sync.Mutex
	outcome erasure.Outcome
}

// actOverKafka is the session's act outside tests.
func (s *session) actOverKafka(ctx context.Context, broker cluster.BrokerID, path string, body, result any) error {
	return s.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		var to kmsg.Requestor = conn.SeedBrokers()[0]
		if broker != cluster.NoBroker {
			to = conn.Broker(int(broker))
		}
		return conn.RequestActionWithBody(ctx, to, path, body, result)
	})
}

// ask sends one of the erasure's own actions, and returns its result.
func ask[T any](ctx context.Context, s *session, broker cluster.BrokerID, path string, r erasure.Request) (T, error) {
	r.Topic, r.TopicID = s.request.Topic, s.topicID
	var answer erasure.Answer[T]
	err := s.act(ctx, broker, path, r, &answer)
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		err = erasure.Refusal("CLUSTER_AUTHORIZATION_FAILED: an erasure needs Alter on the cluster")
	case errors.Is(err, client.ErrActionUnknown):
		err = erasure.Refusal("the broker does not know this command; upgrade every node to Strandline 0.18 or later")
	case answer.Refusal != "":
		err = answer.Refusal
	case answer.Obstacle != "":
		err = obstacleError(answer.Obstacle)
	}
	return answer.Result, err
}

// obstacleError is a failure that a broker has reported, as opposed to one of reaching the broker.
type obstacleError string

func (e obstacleError) Error() string { return string(e) }

// flush uploads the decided records of some topics, or of all, and has their manifests written.
func (s *session) flush(ctx context.Context, topics ...string) (flush.Progress, error) {
	flushed, err := tier.Flush(ctx, tier.FlushOptions{
		Topics:       topics,
		Timeout:      s.Timeout,
		TimeoutGiven: s.request.Limited,
		Ask: func(ctx context.Context, path string, into any) error {
			return s.act(ctx, cluster.NoBroker, path, nil, into)
		},
	})
	return flushed, storeError("flushing to the store", err)
}

// storeError explains the failure of a request that needs the store. It returns nil for nil.
func storeError(doing string, err error) error {
	if explained, ok := errors.AsType[*client.ExplainedError](err); ok && explained.TimedOut {
		err = errors.New("the broker gave no answer, and may be waiting for the store; see `strandline tier status`")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", doing, err)
	}
	return nil
}

// look is the result of one attempt within a wait.
type look struct {
	// waitsFor says what is left. It is "" at the end of the wait.
	waitsFor string
	// progressed says that something has moved since the last attempt.
	progressed bool
	// patient says that only an explicit timeout ends this wait.
	patient bool
}

// failed returns the look of a step that has only an error, which may be nil.
func failed(err error) (look, error) { return look{}, err }

// await repeats an attempt until it waits for nothing, and says meanwhile what it waits for. An error counts as a reason
// to wait, unless it is a refusal. The wait fails after the timeout without progress.
func (s *session) await(ctx context.Context, attempt func() (look, error)) error {
	var noted string
	var notedAt time.Time
	began := time.Now()
	for moved := began; ; {
		l, err := attempt()
		if errors.As(err, new(erasure.Refusal)) {
			return err
		}
		if err != nil {
			l.waitsFor = err.Error()
		}
		if l.progressed {
			moved = time.Now()
		}
		waited, limited := time.Since(moved), s.request.Limited || !l.patient
		pause := min(max(time.Since(began)/10, pauseMin), pauseMax, s.Timeout)
		switch {
		case l.waitsFor == "":
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case limited && waited >= s.Timeout:
			return fmt.Errorf("waited %s (--timeout): %s", s.Timeout, l.waitsFor)
		case l.waitsFor != noted && waited >= s.WaitNoticeDelay() && time.Since(notedAt) >= noteInterval:
			noted, notedAt = l.waitsFor, time.Now()
			s.mu.Lock()
			s.Notef("waiting: %s", noted)
			s.mu.Unlock()
		}
		if !chans.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

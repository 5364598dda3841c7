package erase

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
	"strandline/tiering/flush"
)

// brokers answers a session's actions from a script.
type brokers struct {
	*session
	notes strings.Builder

	answering sync.Mutex
	parts     []erasure.PartitionPlan
	onRewrite func(cluster.BrokerID, erasure.Request) (erasure.Progress, error)
	copies    func() []erasure.Copy
	// stored returns the leftovers of an area, in order.
	stored  func(erasure.Area) []string
	flushes []string
	lists   int
}

func withBrokers(t *testing.T, partitions int, run func(*testing.T, *brokers)) {
	synctest.Test(t, func(t *testing.T) {
		b := &brokers{copies: func() []erasure.Copy { return nil }, stored: func(erasure.Area) []string { return nil }}
		b.session = &session{
			Flags:   &client.Flags{Timeout: 30 * time.Second, Stderr: &b.notes},
			request: Request{Topic: "t"},
			records: make([][]erasure.Record, partitions),
			act:     b.answer,
		}
		for p := range partitions {
			b.parts = append(b.parts, erasure.PartitionPlan{
				Leader:  cluster.BrokerID(p + 1),
				Floor:   10,
				Objects: []erasure.ObjectSize{{}},
			})
		}
		run(t, b)
	})
}

func (b *brokers) answer(_ context.Context, broker cluster.BrokerID, path string, body, into any) (err error) {
	b.answering.Lock()
	defer b.answering.Unlock()
	r, _ := body.(erasure.Request)
	var answer erasure.Answer[any]
	switch path, query, _ := strings.Cut(path, "?"); path {
	case flush.Path:
		_, topic, _ := strings.Cut(query, "topic=")
		b.flushes = append(b.flushes, topic)
		into.(*flush.Progress).Done = true
		return nil
	case erasure.PlanPath:
		answer.Result = erasure.Plan{Partitions: b.parts}
	case erasure.RewritePath:
		answer.Result, err = b.onRewrite(broker, r)
	case erasure.BrokersPath:
		answer.Result = b.copies()
	case erasure.StorePath:
		b.lists++
		answer.Result = pageOf(b.stored(r.Page.Area), r.Page.After)
	}
	text, _ := json.Marshal(answer)
	return errors.Join(err, json.Unmarshal(text, into))
}

// pageOf returns a page of at most ten keys.
func pageOf(keys []string, after string) (l erasure.Listing) {
	for _, key := range keys {
		if key > after && l.Through == "" {
			l.Leftovers = append(l.Leftovers, erasure.Leftover{Key: key, Why: "it waits"})
		}
		if len(l.Leftovers) == 10 && l.Through == "" {
			l.Through = key
		}
	}
	return l
}

func recordsBelow(end cluster.Offset) (records []erasure.Record) {
	for o := range end {
		records = append(records, erasure.Record{Offset: o})
	}
	return records
}

func TestALongListReachesTheLeaderWhole(t *testing.T) {
	withBrokers(t, 1, func(t *testing.T, b *brokers) {
		b.records[0] = recordsBelow(2*recordsPerRequest + 5)
		var got []erasure.Record
		b.onRewrite = func(_ cluster.BrokerID, r erasure.Request) (erasure.Progress, error) {
			got = append(got, r.Work.Records...)
			// One object has all the records.
			return erasure.Progress{Records: int64(len(r.Work.Records)), Next: 1 << 40, Ended: true}, nil
		}
		require.NoError(t, b.rewrite(t.Context(), b.parts))
		require.True(t, slices.Equal(b.records[0], got))
		require.EqualValues(t, len(got), b.outcome.Records)
	})
}

func TestARewriteFollowsTheLeaderWithWhatIsLeft(t *testing.T) {
	withBrokers(t, 1, func(t *testing.T, b *brokers) {
		b.records[0] = recordsBelow(5)
		b.onRewrite = func(broker cluster.BrokerID, r erasure.Request) (erasure.Progress, error) {
			switch {
			case broker == 1 && r.Work != nil:
				return erasure.Progress{Records: 3, Next: 3, Steps: 1}, nil
			case broker == 1:
				b.parts[0].Leader = 2
				return erasure.Progress{}, errors.New("it has crashed")
			}
			require.Equal(t, b.records[0][3:], r.Work.Records)
			return erasure.Progress{Records: 2, Next: 5, Ended: true}, nil
		}
		require.NoError(t, b.rewrite(t.Context(), slices.Clone(b.parts)))
		require.EqualValues(t, 5, b.outcome.Records)
	})
}

func TestLeadersWorkAtOnceForAsLongAsBytesMove(t *testing.T) {
	withBrokers(t, 3, func(t *testing.T, b *brokers) {
		b.request.Limited = true
		began, jobs := time.Now(), map[cluster.BrokerID]time.Time{}
		b.onRewrite = func(broker cluster.BrokerID, r erasure.Request) (erasure.Progress, error) {
			if r.Work != nil {
				jobs[broker] = time.Now()
			}
			took := time.Since(jobs[broker])
			return erasure.Progress{Steps: int64(took), Ended: took > 10*time.Minute}, nil
		}
		require.NoError(t, b.rewrite(t.Context(), b.parts))
		require.Len(t, jobs, 3)
		require.Less(t, time.Since(began), 11*time.Minute)
	})
}

func TestARewriteThatGetsNowhereEnds(t *testing.T) {
	for want, answer := range map[string]erasure.Progress{
		"no room":         {Steps: 9, Ended: true, Failure: "no room"},
		"another record":  {Ended: true, Refusal: "another record"},
		"broker 1 stalls": {Steps: 9, Doing: "stalls"},
	} {
		withBrokers(t, 1, func(t *testing.T, b *brokers) {
			b.request.Limited = !answer.Ended
			b.onRewrite = func(cluster.BrokerID, erasure.Request) (erasure.Progress, error) { return answer, nil }
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			require.ErrorContains(t, b.rewrite(ctx, b.parts), want)
		})
	}
}

func TestWhenTheFloorMustPassTrimmedSegments(t *testing.T) {
	trimmed := erasure.PartitionPlan{LogStart: 5, Floor: 5}
	has := []erasure.Copy{{Segments: map[int32]cluster.Offset{1: 0}}}
	require.True(t, needsHigherFloor(1, trimmed, has))
	require.False(t, needsHigherFloor(0, trimmed, has))
	require.True(t, needsHigherFloor(0, trimmed, []erasure.Copy{{Unseen: true}}))
	require.False(t, needsHigherFloor(0, erasure.PartitionPlan{}, []erasure.Copy{{Unseen: true}}))
	require.False(t, needsHigherFloor(1, erasure.PartitionPlan{LogStart: 5, Floor: 6}, has))
}

func TestTheProofWaitsForEveryBroker(t *testing.T) {
	withBrokers(t, 1, func(t *testing.T, b *brokers) {
		began := time.Now()
		b.copies = func() []erasure.Copy {
			if time.Since(began) > time.Hour {
				return nil
			}
			return []erasure.Copy{
				{Broker: 1, Why: "has a segment", Segments: map[int32]cluster.Offset{0: 0}},
				{Broker: 3, Why: "is down", Unseen: true},
			}
		}
		b.request.Limited = true
		require.ErrorContains(t, b.prove(t.Context()), "broker 3 is down")
		require.Greater(t, len(b.flushes), 2)

		b.request.Limited = false
		require.NoError(t, b.prove(t.Context()))
		require.Greater(t, time.Since(began), time.Hour)
		require.Contains(t, b.notes.String(), "waiting: broker 3 is down")
		require.Less(t, len(b.flushes), 40, "each flush makes small objects")
	})
}

func TestTheProofWaitsForWhatTheStoreHadAndNoMore(t *testing.T) {
	for _, area := range []erasure.Area{erasure.Segments, erasure.Journal, erasure.Bundles} {
		withBrokers(t, 1, func(t *testing.T, b *brokers) {
			began := time.Now()
			b.stored = func(asked erasure.Area) (keys []string) {
				waited := time.Since(began)
				for i := range 200 {
					isLater := i > 150 && waited > 0
					stays := i <= 150 && (waited < time.Minute || (i == 150 && waited < 2*time.Minute))
					if asked == area && (isLater || stays) {
						keys = append(keys, fmt.Sprintf("%03d-key", i))
					}
				}
				return keys
			}
			require.NoError(t, b.prove(t.Context()))
			require.WithinRange(t, time.Now(), began.Add(2*time.Minute), began.Add(3*time.Minute))
			require.Contains(t, b.notes.String(), "the store has 150-key: it waits")
			require.Less(t, b.lists, 120, "a look takes one page, and not all sixteen")
			require.Equal(t, area == erasure.Journal, slices.Contains(b.flushes, ""), "a flush of all topics")
		})
	}
}

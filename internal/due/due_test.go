package due

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

var epoch = time.UnixMilli(1_700_000_000_000)

func partition(n int) cluster.TopicPartition { return cluster.TopicPartition{Partition: int32(n)} }

// visit returns the partitions that are due, and makes them due again at next.
func visit(q *Queue, now, next time.Time) (looked []int32) {
	q.Visit(now, func(tp cluster.TopicPartition) time.Time {
		looked = append(looked, tp.Partition)
		return next
	})
	return looked
}

func TestEveryQueueGetsAChangeOnce(t *testing.T) {
	var b ChangeFeed
	fast, slow, touch := b.NewQueue(), b.NewQueue(), b.TouchFunc(partition(1))
	for range 3 {
		touch()
		touch()
		require.Equal(t, []int32{1}, visit(fast, epoch, Never))
		require.Empty(t, visit(fast, epoch, Never))
	}
	require.Equal(t, []int32{1}, visit(slow, epoch, Never))
	require.Empty(t, visit(slow, epoch, Never))
}

func TestChangeDuringALookIsKept(t *testing.T) {
	var b ChangeFeed
	q, touch := b.NewQueue(), b.TouchFunc(partition(1))
	touch()
	q.Visit(epoch, func(cluster.TopicPartition) time.Time {
		touch()
		return Never
	})
	require.Equal(t, []int32{1}, visit(q, epoch, Never))
}

func TestClockThatIsSetBackMakesEveryTimerDue(t *testing.T) {
	q := new(ChangeFeed).NewQueue()
	q.Add(partition(1))
	visit(q, epoch, epoch.Add(time.Minute))
	require.Equal(t, []int32{1}, visit(q, epoch.Add(-time.Hour), Never))
}

func TestQueueAgreesWithAScan(t *testing.T) {
	var b ChangeFeed
	q, rng, now := b.NewQueue(), rand.New(rand.NewPCG(1, 1)), epoch
	model := map[int32]time.Time{}
	for range 2000 {
		now = now.Add(time.Second)
		touched := rng.IntN(100)
		b.Touch(partition(touched))
		model[int32(touched)] = now
		var want, got []int32
		for n, at := range model {
			if !at.IsZero() && !at.After(now) {
				want = append(want, n)
			}
		}
		q.Visit(now, func(tp cluster.TopicPartition) time.Time {
			got, model[tp.Partition] = append(got, tp.Partition), Never
			if rng.IntN(5) > 0 {
				model[tp.Partition] = now.Add(time.Duration(rng.IntN(100)-10) * time.Second)
			}
			return model[tp.Partition]
		})
		require.ElementsMatch(t, want, got)
	}
}

func TestPollsCostTheSameForAnyNumberOfPartitions(t *testing.T) {
	const seconds, perSecond = 60, int(time.Second / pollSpacing)
	for _, count := range []int{promptPollsMax, 5000, 50_000} {
		q, polls := new(ChangeFeed).NewQueue(), map[int32]int{}
		for n := range count {
			q.Add(partition(n))
		}
		visit(q, epoch, Poll)
		total := 0
		for s := range seconds {
			for _, n := range visit(q, epoch.Add(time.Duration(s+1)*time.Second), Poll) {
				polls[n]++
				total++
			}
		}
		require.Len(t, polls, count, "none is left out")
		require.GreaterOrEqual(t, total/seconds, promptPollsMax, count)
		require.LessOrEqual(t, total/seconds, 2*perSecond, count)

		q.Add(partition(0))
		now := epoch.Add(seconds * time.Second)
		require.Contains(t, visit(q, now, now), int32(0), "a change does not wait")
		require.Contains(t, visit(q, now, Never), int32(0), "nor does the current time")
		visit(q, now.Add(time.Hour), Never)
		require.Zero(t, q.polled)
	}
}

func TestRestEndsWithAChangeOrATimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b ChangeFeed
		q, other := b.NewQueue(), b.NewQueue()
		rest := func() time.Duration {
			began := time.Now()
			q.WaitUntilDue(t.Context(), began, time.Hour)
			return time.Since(began)
		}
		require.Equal(t, time.Hour, rest())
		time.AfterFunc(time.Second, func() { b.Touch(partition(1)) })
		require.Equal(t, time.Second, rest())
		visit(q, time.Now(), time.Now().Add(time.Minute))
		require.Equal(t, time.Minute, rest())
		visit(q, time.Now(), Never)
		b.Touch(partition(1))
		visit(other, time.Now(), Never)
		require.Zero(t, rest())
	})
}

func TestFirstSkipsNever(t *testing.T) {
	require.Equal(t, epoch, Earliest(Never, epoch.Add(1), epoch, Never))
	require.Zero(t, Earliest(Never))
}

func TestVisitKeepsATopicTogetherAndStartsAnywhere(t *testing.T) {
	const topics, each = 5, 20
	var b ChangeFeed
	q, starts := b.NewQueue(), map[cluster.TopicPartition]bool{}
	for range 20 {
		for n := range topics * each {
			q.Add(cluster.TopicPartition{Topic: cluster.TopicID{byte(n % topics)}, Partition: int32(n / topics)})
		}
		var places []int
		q.Visit(epoch, func(tp cluster.TopicPartition) time.Time {
			if places = append(places, int(tp.Topic[0])*each+int(tp.Partition)); len(places) == 1 {
				starts[tp] = true
			}
			return Never
		})
		require.Len(t, places, topics*each)
		for i, place := range places {
			require.Equal(t, (places[0]+i)%len(places), place)
		}
	}
	require.Greater(t, len(starts), 1, "a visit that is cut short would starve the last partitions")
}

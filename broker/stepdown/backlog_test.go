package stepdown

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

const backlogMax = 4 * time.Second

// stop returns how long a stop waits for the backlog.
func (b *broker) stop() (took time.Duration, resume func()) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(b.t.Context(), backlogMax)
	defer cancel()
	resume = b.AwaitBacklog(ctx)
	return time.Since(began), resume
}

func (b *broker) silenceIn(d time.Duration, ids ...cluster.BrokerID) {
	time.AfterFunc(d, func() { b.change(func(f *facts) { f.silent = ids }) })
}

func TestAStopWithoutABacklogPausesNothing(t *testing.T) {
	for _, r := range []*replica{{}, {delay: 30 * ms}, {delay: 190 * ms}, {unfetched: true}, {lacksRole: true}} {
		withBroker(t, []*replica{r, nil}, func(t *testing.T, b *broker) {
			took, resume := b.stop()
			resume()
			require.InDelta(t, r.delay, took, float64(min(r.delay, pollMax)))
			require.Nil(t, r.pause)
		})
	}
}

func TestABacklogPausesEveryPartitionUntilTheStopResumes(t *testing.T) {
	behind, quick := &replica{delay: 900 * ms}, &replica{follower: 3}
	withBroker(t, []*replica{behind, quick}, func(t *testing.T, b *broker) {
		began := time.Now()
		took, resume := b.stop()
		require.Equal(t, backlogAfter+ms, quick.pause.began.Sub(began))
		require.InDelta(t, backlogAfter+behind.delay, took, float64(pollMax+ms), "with the records before the pause")
		progress := behind.Progress(cluster.Tenure{})
		require.Equal(t, progress.End, progress.Furthest(2))
		time.Sleep(time.Minute)
		synctest.Wait()
		require.False(t, chans.Closed(behind.pause.done) || chans.Closed(quick.pause.done))
		resume()
		require.True(t, chans.Closed(behind.pause.done) && chans.Closed(quick.pause.done))
	})
}

func TestAFollowerThatAnswersIsAwaitedWithoutAnyProgress(t *testing.T) {
	for _, r := range []*replica{{stallsAt: 1}, {outOfSync: true}} {
		withBroker(t, []*replica{r}, func(t *testing.T, b *broker) {
			b.silenceIn(backlogMax-pingMax, 2, 3) // the end of the time cuts this ping short
			took, _ := b.stop()
			require.Equal(t, backlogMax, took)
			require.False(t, chans.Closed(r.pause.done))
		})
	}
}

func TestAFrozenFollowerPausesNothing(t *testing.T) {
	frozen, healthy := &replica{stallsAt: 1}, &replica{follower: 3}
	withBroker(t, []*replica{frozen, healthy}, func(t *testing.T, b *broker) {
		b.silent = []cluster.BrokerID{2}
		took, _ := b.stop()
		require.Equal(t, backlogAfter+pingMax, took)
		require.Nil(t, frozen.pause)
		require.Nil(t, healthy.pause)
	})
}

func TestWritesResumeIfTheAwaitedFollowerFallsSilent(t *testing.T) {
	behind, quick := &replica{stallsAt: 1}, &replica{follower: 3}
	withBroker(t, []*replica{behind, quick}, func(t *testing.T, b *broker) {
		b.silenceIn(time.Second, 2)
		took, _ := b.stop()
		require.Greater(t, took, time.Second)
		require.LessOrEqual(t, took, time.Second+backlogAfter+pingMax)
		require.True(t, chans.Closed(behind.pause.done) && chans.Closed(quick.pause.done))
	})
}

func TestAFrozenFollowerDoesNotEndThePauseForAnother(t *testing.T) {
	// If it freezes later, the other's backlog is copied during the unanswered ping.
	for _, freezesIn := range []time.Duration{0, 500 * ms} {
		frozen, behind := &replica{stallsAt: 1}, &replica{follower: 3, delay: 600 * ms}
		withBroker(t, []*replica{frozen, behind}, func(t *testing.T, b *broker) {
			b.silenceIn(freezesIn, 2)
			took, _ := b.stop()
			require.Less(t, took, 2*time.Second)
			progress := behind.Progress(cluster.Tenure{})
			require.Equal(t, progress.End, progress.Furthest(3))
			require.False(t, chans.Closed(behind.pause.done))
		})
	}
}

package queuecoord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/queue"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

var deleted, resetTo1 = group.Queue{}, group.Queue{StateEpoch: 2, Start: 1}

func (k *kit) refresh(to group.Queue) {
	k.locked(func() { k.stored = to })
	k.q.Refresh(k.Context(), []group.StoredQueue{{QueueKey: k.key()}})
}

func TestAResetOrDeletionReachesAWaitingFetch(t *testing.T) {
	for want, to := range map[string]group.Queue{"1-1#1": resetTo1, group.ErrQueueNotFound.Error(): deleted} {
		bubble(t, func(k *kit) {
			s, got := k.session("m"), make(chan string)
			k.write("a", "b")
			k.is("0-1#1", k.fetch(s))
			go func() { got <- k.fetch(s) }()
			synctest.Wait()
			k.refresh(to)
			k.is(want, <-got)
		})
	}
}

func TestAResetOrDeletionEndsWaitingLetters(t *testing.T) {
	for _, to := range []group.Queue{resetTo1, deleted} {
		bubble(t, func(k *kit) {
			k.write("a", "b")
			k.rejectAll()
			k.settled()
			k.refresh(to)
			require.Empty(k, k.deadLetters(k.create("dlq")))
			require.Empty(k, k.q.Snapshot(""))
		})
	}
}

func TestALeaderThatWasNotToldFindsOut(t *testing.T) {
	bubble(t, func(k *kit) {
		s := k.session("m")
		k.write("a", "b")
		k.is("0-1#1", k.fetch(s))
		k.locked(func() { k.stored = resetTo1 })
		k.is("1-1#1", k.fetch(k.session("new"))) // V4
		k.locked(func() { k.stored = deleted })
		<-time.After(stateEpochCheckInterval + time.Second)
		require.Empty(k, k.q.Snapshot(""))
	})
}

// V6.
func TestANewLeaderCutsAQueueWithoutMembers(t *testing.T) {
	bubble(t, func(k *kit) {
		k.write("a")
		k.locked(func() { k.stored.Start, k.outage = 3, group.ErrCoordinatorLoading })
		k.elect()
		k.write("b", "c", "d")
		k.is(3, k.settled().Start)
		k.locked(func() { k.outage = nil })
		k.is(1, k.settled().Start)
		require.Empty(k, k.q.Snapshot(""), "an idle queue leaves the memory")
	})
}

// V6.
func TestAQueueGoesBackToTheCutOfARecovery(t *testing.T) {
	bubble(t, func(k *kit) {
		k.write("a", "b", "c")
		k.locked(func() { k.stored.Start = 3 })
		tp := k.jobs.TopicPartition()
		k.apply(image.CutsRecords(map[cluster.TopicPartition]cluster.Cuts{tp: {{Epoch: 1, Offset: 1}}})...)
		k.elect()
		k.is(1, k.settled().Start)

		k.refresh(group.Queue{StateEpoch: 9, Start: 2, SavedEpoch: 1}) // a reset after the cut stays
		k.is("2-2#1", k.fetch(k.session("m")))
	})
}

func TestOnlyAMemberDecidesAStart(t *testing.T) {
	bubble(t, func(k *kit) {
		k.refresh(group.Queue{StateEpoch: 2, Start: cluster.NoOffset, SavedEpoch: cluster.NoLeaderEpoch})
		k.elect()
		k.write("a")
		k.is(cluster.NoOffset, k.settled().Start)
		k.is("", k.fetch(k.session("m")))
		k.is(1, k.settled().Start)
	})
}

func TestAStoredStartPastTheEndIsCut(t *testing.T) {
	bubble(t, func(k *kit) {
		k.refresh(group.Queue{StateEpoch: 2, Start: 100, SavedEpoch: cluster.NoLeaderEpoch})
		s := k.session("m")
		k.is("", k.fetch(s))
		k.write("a")
		k.is("0-0#1", k.fetch(s))
	})
}

func TestLocksOutlastANewEpochButNotTheirSession(t *testing.T) {
	bubble(t, func(k *kit) {
		s, other := k.session("m"), k.session("other")
		k.write("a", "b")
		k.is("0-1#1", k.fetch(s))
		k.elect()
		k.is("", k.fetch(other))
		require.NoError(k, k.acknowledge(s, 0, 0, queue.Accept))
		s.Close()
		k.is("1-1#2", k.fetch(other))
	})
}

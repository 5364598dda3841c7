package queuecoord

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestOneConnectionCannotTakeAllSessions(t *testing.T) {
	bubble(t, func(k *kit) {
		open := func(conn context.Context, member string) error {
			_, err := k.q.OpenSession(conn, "g", member)
			return err
		}
		conn, hangUp := context.WithCancel(k.Context())
		defer hangUp()
		for _, member := range []string{"a", "b", "a"} {
			require.NoError(k, open(conn, member))
		}
		require.ErrorIs(k, open(conn, "c"), ErrSessionLimit)
		for n := range 6 {
			require.NoError(k, open(k.connect(), fmt.Sprint(n)))
		}
		require.ErrorIs(k, open(k.connect(), "c"), ErrSessionLimit)
		require.NoError(k, open(k.connect(), "a"), "a replacement needs no room")
		hangUp()
		synctest.Wait()
		require.NoError(k, open(k.connect(), "c"))
		require.ErrorIs(k, open(k.connect(), "d"), ErrSessionLimit)
	})
}

func unknownPartitions(count int32) (all []cluster.TopicPartition) {
	for n := range count {
		all = append(all, cluster.TopicPartition{Partition: n})
	}
	return all
}

func TestSessionsHaveABoundInBytes(t *testing.T) {
	bubble(t, func(k *kit) {
		k.q.limits = newSessionLimits(100, 100*sessionEntryBytes)
		grow := func(member string, by int32) error {
			_, err := k.session(member).Update(unknownPartitions(by), nil)
			return err
		}
		require.ErrorIs(k, grow("large", 30), ErrSessionLimit)
		require.Zero(k, k.q.limits.total)
		require.Empty(k, k.q.limits.byConnection)
		for n := range 4 {
			require.NoError(k, grow(fmt.Sprint(n), 20))
		}
		require.ErrorIs(k, grow("last", 20), ErrSessionLimit)
		_, err := k.q.ContinueSession("g", "last", 1)
		require.ErrorIs(k, err, ErrSessionNotFound)
	})
}

func TestAClientNamesLeftOutPartitionsAgain(t *testing.T) {
	bubble(t, func(k *kit) {
		s := k.session("m")
		named, err := s.Update(unknownPartitions(1000), nil)
		require.NoError(k, err)
		require.Len(k, named, 1001, "each gets an answer")
		require.Len(k, s.slots, unknownPartitionsMax+1)
		_, err = k.q.ContinueSession("g", "m", 1)
		require.NoError(k, err)
		k.create("late")
		_, err = k.q.ContinueSession("g", "m", 2)
		require.ErrorIs(k, err, ErrSessionEpoch)
		k.session("m")
		_, err = k.q.ContinueSession("g", "m", 1)
		require.NoError(k, err)
	})
}

func TestDenialsTakeTurns(t *testing.T) {
	bubble(t, func(k *kit) {
		s := k.session("m")
		require.True(k, s.TakeDenialTurn())
		time.Sleep(denialInterval - 1)
		require.False(k, s.TakeDenialTurn())
		time.Sleep(time.Nanosecond)
		require.True(k, s.TakeDenialTurn())
	})
}

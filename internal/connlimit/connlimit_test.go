package connlimit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOldestIsAbortedAfterItsGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l List
		var aborted []int
		add := func(id, limit int) (func(), bool) {
			return l.Add(limit, time.Second, func() { aborted = append(aborted, id) })
		}
		removeFirst, _ := add(1, 2)
		add(2, 2)
		_, ok := add(3, 2)
		require.False(t, ok)
		time.Sleep(time.Second)
		removeLast, ok := add(4, 1)
		require.True(t, ok)
		require.Equal(t, []int{1, 2}, aborted)
		removeFirst()
		require.Equal(t, 1, l.Len())
		removeLast()
		require.Zero(t, l.Len())
	})
}

func TestTimerDoesNotCountPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, expired := time.Now(), make(chan time.Duration, 2)
		expire := func() { expired <- time.Since(began) }
		timer := AfterFunc(3*time.Second, expire)
		for range 2 {
			time.Sleep(time.Second)
			resume := timer.Pause()
			time.Sleep(time.Minute)
			resume()
		}
		require.Equal(t, 2*time.Minute+3*time.Second, <-expired)

		timer.Pause()()
		stopped := AfterFunc(time.Second, expire)
		resume := stopped.Pause()
		stopped.Stop()
		resume()
		time.Sleep(time.Minute)
		require.Empty(t, expired, "an expired or stopped timer does not resume")
	})
}

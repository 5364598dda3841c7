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

package partition

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// P13.
func TestAnISRThatShrinksToItsLeaderAcknowledgesNoUnsyncedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, testSettings())
		f.take(ofThree(1, self, 2))
		syncs := holdSyncs(f)
		plain := f.submit(f.batch(1))
		transactional := f.submit(f.batch(1, idempotent(0, 0, 0), inTxn))
		alone := ofThree(1, self)
		alone.PartitionEpoch++
		f.take(alone)
		synctest.Wait()
		require.NoError(t, plain.Err())
		require.False(t, answered(transactional))
		close(syncs.open)
		require.NoError(t, transactional.Err())
		require.EqualValues(t, 2, f.p.FlushedOffset())
	})
}

// P13.
func TestASoleReplicaAsksOnceForASyncAndDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, asked := newFixture(t, testSettings()), 0
		f.p.cfg.OnSoleUnsynced = func() { asked++ }
		f.take(ofThree(1, self, 2))
		f.submit(f.batch(1))
		require.Zero(t, asked)

		alone := ofThree(1, self)
		alone.PartitionEpoch++
		f.take(alone)
		require.Equal(t, 1, asked)
		require.Nil(t, f.submit(f.batch(1)))
		require.Equal(t, 1, asked)
		require.True(t, f.p.FlushSoleReplica())
		synctest.Wait()
		require.EqualValues(t, 2, f.p.FlushedOffset())
		require.False(t, f.p.FlushSoleReplica())

		require.Nil(t, f.submit(f.batch(1)))
		require.Equal(t, 2, asked)
	})
}

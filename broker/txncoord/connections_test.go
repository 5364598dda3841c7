package txncoord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/coordruntime"
	"strandline/broker/txn"
	"strandline/metadata/image"
)

// notedConnections returns how many transactional ids have a connection noted.
func (k *kit) notedConnections() (n int) {
	require.NoError(k.t, k.runtime.Do(0, func(_ time.Time, m coordruntime.Machine, _ *coordruntime.Tx) {
		n = len(m.(*shard).connections)
	}))
	synctest.Wait()
	return n
}

func TestALateEndTxnDoesNotEndTheNextTransaction(t *testing.T) {
	const abandoned, current, reconnected = 1, 2, 3
	bubble(t, func(t *testing.T, k *kit) {
		p, err := k.Init(t.Context(), "x", txn.NoProducer, 60000)
		require.NoError(t, err)
		end := func(p txn.Producer, commit bool, connection uint64) error {
			_, err := k.End(t.Context(), "x", p, 0, commit, connection)
			return err
		}
		require.NoError(t, k.Add(t.Context(), "x", p, 0, both, abandoned))
		require.NoError(t, end(p, false, current))
		require.Equal(t, txn.CompleteAbort, k.after(time.Second, "x"))
		require.Zero(t, k.notedConnections())
		require.NoError(t, end(p, false, abandoned), "a repetition ends nothing")

		require.NoError(t, k.Add(t.Context(), "x", p, 0, both, current))
		require.NoError(t, k.Add(t.Context(), "x", p, 0, both, abandoned))
		require.ErrorIs(t, end(p, false, abandoned), txn.ErrAbandonedConnection)
		require.ErrorIs(t, end(p, true, abandoned), txn.ErrAbandonedConnection)
		require.ErrorIs(t, end(txn.Producer{ID: p.ID, Epoch: p.Epoch + 1}, true, abandoned), txn.ErrProducerFenced)
		require.Equal(t, txn.Ongoing, k.after(time.Second, "x"))

		require.NoError(t, k.Add(t.Context(), "x", p, 0, both, reconnected), "it adds nothing, but counts")
		require.ErrorIs(t, end(p, true, current), txn.ErrAbandonedConnection)
		require.NoError(t, end(p, true, reconnected))
		require.Equal(t, txn.CompleteCommit, k.after(time.Second, "x"))
	})
}

func TestOnlyTheCurrentProducersAcceptedRequestsNoteAConnection(t *testing.T) {
	const older, newer = 1, 2
	bubble(t, func(t *testing.T, k *kit) {
		fenced, err := k.Init(t.Context(), "x", txn.NoProducer, 60000)
		require.NoError(t, err)
		require.NoError(t, k.Add(t.Context(), "x", fenced, 0, both, newer))
		p, err := k.Init(t.Context(), "x", txn.NoProducer, 60000)
		require.NoError(t, err)
		require.NoError(t, k.Add(t.Context(), "x", p, 0, both, older))
		require.ErrorIs(t, k.Add(t.Context(), "x", fenced, 0, both, newer), txn.ErrProducerFenced)
		_, err = k.End(t.Context(), "x", p, 0, true, older)
		require.NoError(t, err)
		require.Equal(t, txn.CompleteCommit, k.after(time.Second, "x"))

		k.log.refuse.Store(true)
		require.ErrorIs(t, k.Add(t.Context(), "x", p, 0, both, newer), txn.ErrCoordinatorNotAvailable)
		k.log.refuse.Store(false)
		require.Zero(t, k.notedConnections())

		require.NoError(t, k.Add(t.Context(), "x", p, txn.Version2, both, newer))
		_, err = k.End(t.Context(), "x", p, txn.Version2, true, older)
		require.NoError(t, err, "the newer protocol has an epoch for each transaction")
	})
}

func TestACallThatIsRepeatedWithAFreshIDKeepsItsConnection(t *testing.T) {
	const connection = 1
	bubble(t, func(t *testing.T, k *kit) {
		p, err := k.Init(t.Context(), "x", txn.NoProducer, 60000)
		require.NoError(t, err)
		require.NoError(t, k.Add(t.Context(), "x", p, txn.Version2, both, noConnection))
		k.apply(image.FirstProducerIDRecords(p.ID + 1)...)
		release := k.holdMarkers()
		defer release()

		next, err := k.End(t.Context(), "x", p, txn.Version2, true, connection)
		require.NoError(t, err)
		require.NotEqual(t, p.ID, next.ID)
		require.Equal(t, 1, k.notedConnections())
	})
}

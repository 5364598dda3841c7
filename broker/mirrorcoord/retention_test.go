package mirrorcoord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/mirror"
)

func TestOnlyAnUnknownTopicCountsAsDeleted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		payments, _ := w.Image().Topic("payments")
		isDeletedAfter := func(answers ...*kerr.Error) bool {
			w.set(func(f *facts) { f.answersForPayments = answers })
			time.Sleep(roundInterval)
			synctest.Wait()
			return w.Image().IsDeletedAtSource(payments.ID)
		}
		unknown := kerr.UnknownTopicOrPartition
		w.set(func(f *facts) { delete(f.sourceEnds, "payments") })
		require.False(t, isDeletedAfter(), "the source leaves it out")
		require.False(t, isDeletedAfter(kerr.TopicAuthorizationFailed, kerr.TopicAuthorizationFailed))
		require.False(t, isDeletedAfter(unknown, kerr.LeaderNotAvailable), "one broker knows it")
		require.True(t, isDeletedAfter(unknown, unknown))
		require.True(t, isDeletedAfter())

		w.set(func(f *facts) { f.sourceEnds["payments"] = 20 })
		require.False(t, isDeletedAfter())
	})
}

func TestOwnRetentionNeedsARetention(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		err := w.brokers[2].Alter(t.Context(), "old", mirror.Change{OwnRetention: new(true)})
		require.ErrorIs(t, err, errNoRetentionSet)
	})
}

package mirrorcoord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/mirror"
	"strandline/metadata/image"
	"strandline/metadata/request"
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

func TestAnArchiveStoresWhichTopicsItHasLookedFor(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { clear(f.sourceEnds) }) // the controller's double changes no topics
		coverageAfterListing := func(taken string) *request.MirrorCoverage {
			w.addTopic(taken, 1, "") // so its copy cannot begin
			w.set(func(f *facts) { f.sourceEnds[taken] = 0 })
			time.Sleep(roundInterval)
			synctest.Wait()
			return w.Image().MirrorCoverage(oldMirror.Name)
		}
		require.Nil(t, coverageAfterListing("older"), "an ordinary mirror")
		archive := oldMirror
		archive.OwnRetention, archive.Exclude = true, "x"
		w.apply(image.MirrorRecord(archive))
		time.Sleep(roundInterval)
		require.Equal(t, &request.MirrorCoverage{Exclude: "x", Waiting: []string{"older"}}, coverageAfterListing("younger"))
	})
}

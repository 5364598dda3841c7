package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const pathKey = config.WritePathKey

func TestWhichValuesMakeABucketTopic(t *testing.T) {
	f := newFleet(t, 1).on(1)
	f.must(configured("u", pathKey, "direct"))
	f.must(setting(pathKey, "direct"))
	create, alter := configured("v", pathKey, "bucket"), setting(pathKey, "bucket")
	create.ValidateOnly, alter.ValidateOnly = true, true
	f.must(create)
	f.must(alter)
	require.Error(t, f.ask(configured("u", pathKey, "bucket")))
	require.ErrorIs(t, f.ask(configured("v", pathKey, "Bucket")), request.ErrInvalidConfig)
	require.False(t, image.Diff(image.Empty(), f.img).ShowsBucketTopic())

	f.must(setting(pathKey, " bucket\t"))
	f.must(configured("v", pathKey, " bucket "))
	require.True(t, f.topic("t").Bucket())
	require.True(t, f.topic("v").Bucket())
	require.True(t, image.Diff(image.Empty(), f.img).ShowsBucketTopic())
}

func TestABucketTopicIsNotInternalAndNeedsAStore(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	require.ErrorContains(t, f.ask(configured("__consumer_offsets", pathKey, "bucket")),
		"internal topic __consumer_offsets")
	f.must(configured("__consumer_offsets"))
	alter := setting(pathKey, "bucket")
	alter.Resources[0].Name = "__consumer_offsets"
	require.ErrorContains(t, f.ask(alter), "internal topic __consumer_offsets")

	create, alter := configured("u", pathKey, "bucket"), setting(pathKey, "bucket")
	create.Topics[0].NoTier, alter.Resources[0].NoTier = "no store", "no store"
	require.ErrorContains(t, f.ask(create), "write.path cannot be bucket: no store")
	require.ErrorContains(t, f.ask(alter), "write.path cannot be bucket: no store")

	f.must(setting(pathKey, "bucket"))
	f.must(with(alter, "retention.ms", "5")) // a bucket topic can be altered without the store
}

func TestBrokerKeyMakesNewBucketTopics(t *testing.T) {
	f := newFleet(t, 2)
	bucket := func(req request.CreateTopics) bool {
		f.must(req)
		return f.topic(req.Topics[0].Name).Bucket()
	}
	require.False(t, bucket(configured("before")))
	f.fence(2)
	f.machine(2).Defaults["log.write.path"] = "bucket"
	f.boot(2)
	storeless := configured("storeless")
	storeless.Topics[0].NoTier = "no store"
	require.False(t, bucket(storeless))
	require.False(t, bucket(configured("declined", pathKey, "direct")))
	require.False(t, bucket(configured("__consumer_offsets")))
	require.True(t, bucket(creation("after", 1, -1)))
	require.False(t, f.topic("before").Bucket())
}

func TestTheLeaderEpochRisesWhenTheNamedLeadersMayChange(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	rises := func(change func()) cluster.LeaderEpoch {
		before := f.topic("t").Partitions[0]
		change()
		after := f.topic("t").Partitions[0]
		require.Equal(t, before.Leader, after.Leader)
		return after.LeaderEpoch - before.LeaderEpoch
	}
	set := func(key, value string) func() { return func() { f.must(setting(key, value)) } }
	propose := func(isr ...cluster.BrokerID) func() {
		return func() {
			p := f.topic("t").Partitions[0]
			req := request.ChangeISR{
				Partition:      f.tp(),
				Broker:         1,
				LeaderEpoch:    p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch,
				ISR:            isr,
			}
			for _, id := range isr {
				b, _ := f.img.Broker(id)
				req.Epochs = append(req.Epochs, b.Epoch)
				if id == 1 {
					req.BrokerEpoch = b.Epoch
				}
			}
			f.must(req)
		}
	}
	require.Zero(t, rises(propose(1, 2)), "an ordinary topic")
	require.Zero(t, rises(set(pathKey, "direct")))
	require.EqualValues(t, 1, rises(set(pathKey, "bucket")))
	require.Zero(t, rises(set(pathKey, "bucket")))
	require.Zero(t, rises(set("retention.ms", "5")))
	require.EqualValues(t, 1, rises(propose(1, 2, 3)))
	require.Zero(t, rises(propose(1, 2, 3)), "a proposal that only voids an earlier one")
	require.EqualValues(t, 1, rises(func() { f.fence(3) }))
	require.EqualValues(t, 1, rises(set(pathKey, "direct")))
}

func TestTheImageCountsTheEpochsOfOneLeader(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	count := func() int { return int(f.topic("t").Partitions[0].SameLeaderEpochs) }
	f.must(setting(pathKey, "bucket"))
	f.fence(3)
	f.must(setting(pathKey, "direct"))
	f.must(setting(pathKey, "bucket"))
	require.Equal(t, 4, count())
	f.fence(1)
	require.Zero(t, count())
}

// Otherwise the leader would take the new epoch for an election, and fail the writes that wait for its followers.
func TestRemovingAFollowerContinuesTheLeadership(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.must(move(1, 2))
	require.EqualValues(t, 1, f.part().LeaderEpoch)
	require.EqualValues(t, 1, f.part().SameLeaderEpochs)
	f.must(move(2))
	require.Zero(t, f.part().SameLeaderEpochs)
}

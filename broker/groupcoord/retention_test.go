package groupcoord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

var minuteOfRetention = []string{"offsets.retention.minutes", "1", "offsets.retention.check.interval.ms", "1000"}

// reader is a member of the group g that reads the topic t.
type reader struct{ heartbeat, leave func() }

var readers = map[group.Type]func(k *kit) reader{
	group.Classic: func(k *kit) reader {
		j := k.stable("g", "t")
		return reader{func() { require.NoError(k.t, k.heartbeat("g", j)) }, func() { k.leaveSaying(j.MemberID, "") }}
	},
	group.Consumer: func(k *kit) reader {
		epoch := k.mustBeat("g", "m", group.JoinEpoch, "t").MemberEpoch
		return reader{
			func() { epoch = k.mustBeat("g", "m", epoch).MemberEpoch },
			func() { k.mustBeat("g", "m", group.LeaveEpoch) },
		}
	},
	group.Streams: func(k *kit) reader {
		epoch := k.mustStream(group.JoinEpoch).Generation
		return reader{func() { epoch = k.mustStream(epoch).Generation }, func() { k.mustStream(group.LeaveEpoch) }}
	},
}

// leaveAQuietPartition makes the group g empty just now, with an offset that is older than the retention.
func (k *kit) leaveAQuietPartition(typ group.Type) {
	k.w.topic("t", 1)
	require.NoError(k.t, k.commit("g", "t", 5, group.JoinResponse{}))
	r := readers[typ](k)
	for range 14 {
		time.Sleep(5 * time.Second)
		r.heartbeat()
	}
	r.leave()
}

// keepsOffsetFor checks that the offset of g expires after d.
func (k *kit) keepsOffsetFor(d time.Duration) {
	k.t.Helper()
	time.Sleep(d - time.Second)
	synctest.Wait()
	require.NotEqual(k.t, cluster.NoOffset, k.committed("g", "t"))
	time.Sleep(3 * time.Second)
	synctest.Wait()
	require.Equal(k.t, cluster.NoOffset, k.committed("g", "t"))
}

func TestRetentionCountsFromTheLastReaderOrCommit(t *testing.T) {
	for typ := range readers {
		for name, then := range map[string]func(k *kit) (left time.Duration){
			"nothing": func(*kit) time.Duration { return time.Minute },
			"a restart": func(k *kit) time.Duration {
				time.Sleep(20 * time.Second)
				k.restart()
				return 40 * time.Second
			},
			"a reset": func(k *kit) time.Duration {
				time.Sleep(50 * time.Second)
				require.NoError(k.t, k.commit("g", "t", 2, group.JoinResponse{}))
				return time.Minute
			},
			"a refused classic join": func(k *kit) time.Duration {
				_, err := k.groups.Join(k.t.Context(), "g", group.JoinRequest{NewMemberID: "x", SessionTimeout: 1})
				require.ErrorIs(k.t, err, group.ErrInvalidSessionTimeout)
				return time.Minute
			},
		} {
			t.Run(string(typ)+", then "+name, func(t *testing.T) {
				bubble(t, func(_ *testing.T, k *kit) {
					k.leaveAQuietPartition(typ)
					k.keepsOffsetFor(then(k))
				}, minuteOfRetention...)
			})
		}
	}
}

// The classic group that replaces an empty one is stored without a protocol type until its first rebalance ends.
func TestAnUnfinishedChangeOfProtocolKeepsTheOffsets(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.leaveAQuietPartition(group.Consumer)
		require.True(t, k.join(t.Context(), "g", "", "t").pending())
		k.restart()
		k.keepsOffsetFor(time.Minute)
	}, minuteOfRetention...)
}

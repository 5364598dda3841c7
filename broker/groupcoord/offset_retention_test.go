package groupcoord

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/command"
)

const day = 24 * time.Hour

func (w *world) topicWith(name, key, value string) {
	changes := []command.ConfigChange{{Key: key, Value: value}}
	w.apply(command.ConfigsChanged{Topic: w.topic(name, 1), Changes: changes})
}

// skip ages what is stored, and leaves time for a sweep. Waiting for days would run too many timers.
func (k *kit) skip(d time.Duration) {
	k.skipped.Add(int64(d))
	k.wait(2 * time.Second)
}

// withMetrics lists the groups and topics that get metrics.
func (k *kit) withMetrics() (found []string) {
	offsets, truncated := k.groups.Offsets(k.t.Context(), 100)
	require.False(k.t, truncated)
	for _, o := range offsets {
		found = append(found, o.Group+" "+o.Topic)
	}
	return found
}

func TestAnIdleGroupsOffsetsOutlastTheirTopicsRecords(t *testing.T) {
	for setting, want := range map[string]map[string]time.Duration{
		"":      {"default": 14 * day, "month": 37 * day, "compacted": 35 * day, "endless": 372 * day},
		"10080": {"default": 7 * day, "month": 7 * day, "compacted": 7 * day, "endless": 7 * day},
	} {
		props := []string{"offsets.retention.check.interval.ms", "1000"}
		if setting != "" {
			props = append(props, "offsets.retention.minutes", setting)
		}
		bubble(t, func(t *testing.T, k *kit) {
			k.w.topic("default", 1)
			k.w.topicWith("month", "retention.ms", fmt.Sprint((30 * day).Milliseconds()))
			k.w.topicWith("compacted", "cleanup.policy", "compact")
			k.w.topicWith("endless", "retention.ms", "-1")
			for topic := range want {
				k.stopped(topic, topic)
			}
			for _, days := range []time.Duration{6, 7, 13, 14, 34, 35, 36, 37, 371, 372} {
				age := days * day
				k.skip(age - time.Duration(k.skipped.Load()))
				for topic, kept := range want {
					require.Equal(t, age < kept, k.committed(topic, topic) != cluster.NoOffset, "%s after %v", topic, age)
				}
				require.Equal(t, age < 7*day, len(k.withMetrics()) > 0, age)
			}
		}, props...)
	}
}

func TestATopicThatARunningGroupHasDroppedHasNoMetrics(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		for _, topic := range []string{"quiet", "dropped"} {
			k.w.topicWith(topic, "retention.ms", "-1")
			require.NoError(t, k.commit("g", topic, 5, group.JoinResponse{}))
		}
		k.skip(6 * day)
		j := k.stable("g", "quiet")
		require.ElementsMatch(t, []string{"g quiet", "g dropped"}, k.withMetrics())
		_, err := k.groups.Leave(
			t.Context(),
			"g",
			group.LeaveRequest{Members: []group.LeavingMember{{MemberID: j.MemberID}}},
		)
		require.NoError(t, err)
		k.skip(2 * day)
		require.Contains(t, k.withMetrics(), "g quiet", "the group has had members within seven days")

		k.stable("g", "quiet")
		require.Equal(t, []string{"g quiet"}, k.withMetrics())
		require.EqualValues(t, 5, k.committed("g", "dropped"))
	})
}

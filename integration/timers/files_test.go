package timers

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// startWithKeeper gives every broker a file, and broker 3 also the settings that keeper has at its start.
func startWithKeeper(t *testing.T, file string, keeper *string) *cluster {
	return startWithFiles(t, func(host string) []string {
		if strings.HasPrefix(host, "node3.") {
			return strings.Fields(file + " " + *keeper)
		}
		return strings.Fields(file)
	})
}

// Broker 3 has no replica of these topics, so the others must follow its registration.
func TestOneFileKeepsWhatAllOthersWouldDelete(t *testing.T) {
	const file = "log.retention.ms=4000 log.cleaner.delete.retention.ms=2000 log.roll.ms=1000 " +
		"log.cleaner.min.cleanable.ratio=0.1 "
	for name, c := range map[string]struct{ others, keeper, topic, text string }{
		"age":        {"", "log.retention.ms=-1", "", "last-value"},
		"deletion":   {"", "log.cleanup.policy=", "", "last-value"},
		"compaction": {"log.cleanup.policy=compact", "log.cleanup.policy=delete", "", "old-value"},
		"lag":        {"", "log.cleaner.min.compaction.lag.ms=3600000", compact, "old-value"},
		"tombstones": {"", "log.cleaner.delete.retention.ms=45000", compact, "deleted-key"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				topics := map[string]string{"local": "remote.storage.enable=false"}
				if name != "compaction" { // an inherited policy never compacts a tier
					topics["uploaded"] = tiered
				}
				all := startWithKeeper(t, file+c.others, &c.keeper)
				for topic, configs := range topics {
					all.createOn(topic, configs+" "+c.topic, 1, 2)
					all.write(topic)
				}
				time.Sleep(allKept)
				for topic := range topics {
					assert.False(t, erased(c.text)(all, topic), topic)
				}

				// A file that only lost one of these keys would not start.
				c.keeper = map[string]string{
					"deletion": "log.cleanup.policy=delete",
					"lag":      "log.cleaner.min.compaction.lag.ms=0",
				}[name]
				all.Upgrade(3, "")
				time.Sleep(allKept)
				for topic := range topics {
					assert.True(t, erased(c.text)(all, topic), topic)
				}
			})
		})
	}
}

func TestOneFileKeepsOffsetsAndDeletedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keeper := "offsets.retention.minutes=60 remote.recovery.window.ms=3600000"
		c := startWithKeeper(t,
			"offsets.retention.minutes=1 offsets.retention.check.interval.ms=1000 offsets.topic.num.partitions=3", &keeper)
		c.create("read", "")
		c.create("deleted", tiered+" segment.ms=1000")
		c.write("deleted")
		var offsets kadm.Offsets
		offsets.AddOffset("read", 0, 0, -1)
		for i := range idsPerKind {
			require.NoError(t, c.admin.CommitAllOffsets(t.Context(), fmt.Sprint("group", i), offsets))
		}
		time.Sleep(rest)
		_, err := c.admin.DeleteTopic(t.Context(), "deleted")
		require.NoError(t, err)
		check := func(there bool) {
			assert.Equal(t, there, c.inStore("deleted", "last-value"))
			for i := range idsPerKind {
				fetched, err := c.admin.FetchOffsets(t.Context(), fmt.Sprint("group", i))
				require.NoError(t, err)
				assert.Equal(t, there, len(fetched) > 0, "group %d", i)
			}
		}
		time.Sleep(time.Minute + rest)
		check(true)

		keeper = ""
		c.Upgrade(3, "")
		time.Sleep(allKept)
		check(false)
	})
}

func TestAFullFollowerMakesItsLeaderUseItsOwnRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithKeeper(
			t,
			fmt.Sprint("log.retention.ms=4000 disk.reserved.bytes=", reserveBytes),
			new("log.retention.ms=-1"),
		)
		c.createOn("t", "min.insync.replicas=3 remote.storage.enable=false", 1, 2, 3)
		c.write("t")
		time.Sleep(4 * rest)
		require.True(t, c.onDisk("t", "last-value"))

		c.SetRoom(2, followerBytes)
		time.Sleep(rest)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		c.writeBulk(ctx, c.client, 0, bulkRecords)
		time.Sleep(rest)
		require.False(t, c.onDisk("t", "last-value"))
	})
}

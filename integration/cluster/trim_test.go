package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// One partition's leader stops, so its successor has never validated the records.
func TestLeadersVouchForTheTimestampsOnTheirDisks(t *testing.T) {
	t.Parallel()
	const partitions, records, valueBytes = 3, 40, 100_000
	links := kit.NewLinks(t)
	c := console{kit.NewClusterOn(t, links, 3, nil), t}
	c.Start()
	c.CreateTopic("t", partitions, 3, "retention.ms=-1")
	write := func(partition, count int, timestamp int64, value string) {
		record := fmt.Sprintf(`{"partition":%d,"timestamp":%d,"value":"%s"}`+"\n", partition, timestamp, value)
		c.run(0, strings.Repeat(record, count), "produce t --input json --keep-partitions")
	}
	daysAgo := func(days int) int64 { return time.Now().AddDate(0, 0, -days).UnixMilli() }
	for p := range partitions {
		write(p, 1, daysAgo(90), "oldest")
		write(p, records, daysAgo(40), strings.Repeat("x", valueBytes))
		write(p, 1, daysAgo(0), "new")
	}
	c.AwaitInSync("t")
	require.Zero(t, c.Node(c.Leader("t", 0)).Stop())
	download := func(line string) (stdout string, bytes int64) {
		carried := func() int64 { return links.Carried(1, 0) + links.Carried(2, 0) + links.Carried(3, 0) }
		before := carried()
		stdout = c.does(line)
		return stdout, carried() - before
	}

	printed, bytes := download("consume t --until=-60d")
	require.Equal(t, strings.Repeat("oldest\n", partitions), printed)
	require.Less(t, bytes, int64(partitions*records*valueBytes*3/4))

	_, bytes = download("topic trim t --older-than 30d --execute")
	require.Less(t, bytes, int64(records*valueBytes/4))
	require.Equal(t, strings.Repeat("new\n", partitions), c.does("consume t --exit-at-end"))

	write(0, 1, -1, "undated")
	write(0, 2000, daysAgo(400), "backfill")
	c.says(1, "topic trim t --before now --execute", fmt.Sprintf("offset %d has no timestamp", records+2))
	require.Contains(t, c.does("consume t --exit-at-end"), "undated")
}

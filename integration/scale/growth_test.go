package scale

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// BenchmarkGrowth prints the CPU seconds of a failover, a start and a drain with 5,000 partitions
// and with 50,000, and their ratios. A tenth of the partitions have records.
func BenchmarkGrowth(b *testing.B) {
	rows, smaller := newTable(), map[string]eventCost{}
	for _, partitions := range []int{5000, setting(b, "SCALE_PARTITIONS", 50_000)} {
		column := strconv.Itoa(partitions)
		b.Run(column, func(b *testing.B) {
			l := startLargeCluster(b, partitions)
			enter := func(row string, c eventCost) {
				rows.put(row, column, fmt.Sprintf("%.2f (%.1f)", c.step.cpu.Seconds(), c.sum.cpu.Seconds()))
				if s, ok := smaller[row]; ok {
					rows.put(row, "ratio", fmt.Sprintf("%.1f (%.1f)",
						c.step.cpu.Seconds()/s.step.cpu.Seconds(), c.sum.cpu.Seconds()/s.sum.cpu.Seconds()))
				}
				smaller[row] = c
			}
			rows.put("elections during the creation", column, strconv.Itoa(l.createInBulk()))
			l.written = l.spread(partitions / 10)
			l.write(l.written, 1000)
			l.flush()
			enter("failover", l.failOver())
			enter("start of one broker", l.rejoin())
			enter("start of all", l.stopAndStart())
			enter("drain", l.drain())
		})
	}
	fmt.Printf("CPU seconds of all brokers. Brackets add the periodic work that follows.\n%v", rows)
}

// BenchmarkBulkCreation counts the elections that one request for 10,000 partitions causes.
func BenchmarkBulkCreation(b *testing.B) {
	b.ReportMetric(float64(startLargeCluster(b, partitionsPerRequest).createInBulk()), "elections")
}

const partitionsPerRequest = 10_000

// createInBulk creates the topics, and returns how often a controller was elected meanwhile.
func (l largeCluster) createInBulk() (elections int) {
	before := l.elections()
	l.step("creation, 10,000 partitions at a time", func() {
		l.create(partitionsPerRequest / l.perTopic)
		l.awaitInSync(3)
	})
	return l.elections() - before
}

func (l largeCluster) elections() (count int) {
	for _, s := range l.cluster.Nodes {
		count += strings.Count(s.Log(), "this node is the active controller")
	}
	return count
}

package timers

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/broker/storage/logdir"
	"strandline/integration/kit/chaos"
	"strandline/internal/chans"
	"strandline/internal/disk"
)

const (
	// Each sync is held for heldSync. A write begins within writeEvery, so one that waits takes over promptWrite.
	heldSync    = 100 * time.Millisecond
	writeEvery  = 60 * time.Millisecond
	promptWrite = 20 * time.Millisecond
)

// TestNoWriteWaitsForHousekeeping holds every sync of three brokers, while each topic gets writes with acks=all
// (partition P22). In each topic, another task removes the first records meanwhile.
func TestNoWriteWaitsForHousekeeping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, "broker.session.timeout.ms=60000")
		topics := map[string]string{
			"retention":        "retention.ms=3000",
			"local-retention":  tiered + " local.retention.ms=1",
			"tiered-retention": tiered + " retention.ms=5000",
			"trim":             "",
			"tiered-trim":      tiered,
			"compaction":       compact + " delete.retention.ms=1000",
			"tier-compaction":  tiered + " " + compact + " max.compaction.lag.ms=10000",
			"reconfigured":     "",
		}
		for topic, configs := range topics {
			c.create(topic, "segment.ms=2500 "+configs)
			c.write(topic)
		}
		c.create("idle", "")
		c.write("idle")
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		defer writers.Wait()
		defer stop()
		for topic := range topics {
			write := c.promptWriter(topic)
			writers.Go(func() {
				for chans.Sleep(ctx, writeEvery) {
					if !write() {
						return
					}
				}
			})
		}
		for node := range int32(nodes) {
			slow := chaos.Fault{Kind: chaos.SlowDisk, Node: node + 1, Disk: chaos.AllDisks}
			slow.SyncsOnly, slow.Amount = true, heldSync
			c.Inject(slow)
		}

		changes := []string{tiered + " local.retention.ms=1", "segment.ms=2000", "retention.ms=1000", "flush.ms=500"}
		for round, change := range changes {
			time.Sleep(2 * time.Second)
			other := fmt.Sprint("other-", round)
			c.create(other, "")
			c.write(other)
			c.alter("reconfigured", change)
			c.trimAll("tiered-trim")
			entry := fmt.Sprintf("\ntrim 0 %d\n", c.trimAll("trim"))
			require.True(t, c.onEveryNode(func(files map[string][]byte) bool {
				return strings.Contains(string(files[logdir.LogStartCheckpointName]), entry)
			}), "DeleteRecords still waits for each replica's checkpoint (partition P9)")
			_, err := c.admin.DeleteTopic(t.Context(), other)
			require.NoError(t, err)
		}
		time.Sleep(2 * disk.IdleFileCheckInterval)

		for topic := range topics {
			assert.False(t, c.onDisk(topic, "old-value"), "the task of %s has not run", topic)
			assert.Equal(t, topic == "local-retention", c.inStore(topic, "old-value"), topic)
			assert.Len(t, c.partition(topic).ISR, nodes, topic)
		}
		c.Heal()
	})
}

// promptWriter returns a function that writes a record, and checks that this took no longer than promptWrite.
func (c *cluster) promptWriter(topic string) func() bool {
	client := c.connect(kgo.ProducerLinger(0), kgo.DefaultProduceTopic(topic))
	write := func() error { return client.ProduceSync(c.t.Context(), kgo.KeyStringRecord("key", "v")).FirstErr() }
	require.NoError(c.t, write()) // the first write connects
	return func() bool {
		began := time.Now()
		return assert.NoError(c.t, write()) && assert.Less(c.t, time.Since(began), promptWrite, topic)
	}
}

// trimAll deletes a topic's committed records, and returns its log start offset.
func (c *cluster) trimAll(topic string) int64 {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, -1, -1)
	deleted, err := c.admin.DeleteRecords(c.t.Context(), offsets)
	require.NoError(c.t, err)
	require.NoError(c.t, deleted.Error())
	return deleted[topic][0].LowWatermark
}

package seams

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	ids "strandline/internal/cluster"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/recovery"
)

// The times in this file are those of synctest's clock.

func (c *cluster) writeTo(topic string, count int) {
	records := slices.Repeat([]kmsg.Record{{Value: []byte("value")}}, count)
	c.produce(c.newProducer(nil), topic, 0, time.Now(), records)
}

// positions returns the offsets that the groups have in a topic's first partition.
func (c *cluster) positions(topic string, groups ...string) map[string]int64 {
	all := map[string]int64{}
	for _, group := range groups {
		if o, found := c.offsets(group).Lookup(topic, 0); found {
			all[group] = o.At
		}
	}
	return all
}

// supersedeOffsets has a group commit so often that the store's offsets are replaced several times.
func (c *cluster) supersedeOffsets(group, topic string) {
	for round := range int64(5) {
		for range 10 {
			c.commit(group, topic, 0, round)
		}
		time.Sleep(31 * time.Second)
	}
}

func TestAnUndoReturnsOffsetsThatANamesakeHasReplaced(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		d.writeTo("t", 10)
		d.cluster.commit("behind", "t", 0, 6)
		d.cluster.commit("ahead", "t", 0, 99)
		old := d.topics()["t"].ID
		d.delete("t")
		d.cluster.create("t", 1, 3, nil)
		require.Empty(t, d.positions("t", "behind", "ahead"))
		d.supersedeOffsets("behind", "t")
		d.restart()
		d.delete("t")

		plan := d.recover(ids.TopicID(old).String())
		require.Equal(t, []string{"ahead", "behind"}, plan.Topics[0].Groups)
		require.Equal(t, map[string]int64{"behind": 6, "ahead": 10}, d.positions("t", "behind", "ahead"))
	}, withUndelete, map[string]string{"offsets.topic.num.partitions": "2"})
}

func TestARunningConsumerGoesOnAfterAnUndo(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		for group, protocol := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
			d.cluster.create(group, 1, 1, map[string]string{"remote.storage.enable": "true"})
			d.writeTo(group, 10)
			d.cluster.commit(group, group, 0, 6)
			d.delete(group)
			member := d.connect(d.sim.Address(1), append(protocol, kgo.ConsumerGroup(group), kgo.ConsumeTopics(group),
				kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMaxAge(time.Second))...)
			defer member.Close()
			time.Sleep(10 * time.Second)
			d.recover(group)
			soon, cancel := context.WithTimeout(ctx, waitTimeout)
			defer cancel()
			var records []*kgo.Record
			for len(records) == 0 && soon.Err() == nil {
				records = member.PollFetches(soon).Records()
			}
			require.NotEmpty(t, records, group)
			require.EqualValues(t, 6, records[0].Offset, group)
		}
	}, withUndelete)
}

func TestATopicWithoutRecordsReturnsFromAnUndo(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.cluster.create("empty", 2, 1, map[string]string{"remote.storage.enable": "true"})
		before := d.topics()["empty"]
		d.delete("empty")
		d.recover("empty")
		d.resume()
		require.Equal(t, before.ID, d.topics()["empty"].ID)
		require.Len(t, d.topics()["empty"].Partitions, 2)
		d.writeTo("empty", 1)
	}, withUndelete)
}

// With seed 1 the survivor has never heard of __consumer_offsets. With seed 2 it has, but has no replica of it.
func TestAForcedQuorumGetsItsGroupsBack(t *testing.T) {
	runSeeds(t, []uint64{1, 2}, 2, func(w *world) {
		all := []int32{1, 2, 3}
		d := newDisaster(w)
		d.nodes, d.voters, d.brokers = all, all, all
		d.lost, d.survivors, d.soundLogs = all[:2], all[2:], 0
		d.loseGroups(w.seed%2 == 0)
		d.recoverGroups(10 + 10*int64(w.seed%2))
	})
}

// loseGroups leaves node 3 with 10 of the 20 records of the untiered topic "local", and without the topic "later". Of
// "stored" it has no replica, and knows the upload of 10 records.
func (d *disaster) loseGroups(survivorKnowsGroups bool) {
	t := d.world.t
	for _, node := range d.nodes {
		d.files[node] = []string{"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2"}
	}
	shape := sim.Plain{Seed: d.seed, Nodes: 3, Voters: 3, Store: mem.New(), Log: d.log, Configure: d.configure}
	d.cluster = &cluster{t: t, name: "the cluster", sim: shape.Start(), ids: map[string]kadm.TopicID{}}
	t.Cleanup(d.sim.Close)
	require.NoError(t, d.sim.AwaitReady(waitTimeout))
	d.reconnect(1)
	d.cluster.create("local", 1, 3, map[string]string{"remote.storage.enable": "false"})
	d.writeTo("local", 10)
	stopSurvivor := func() {
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 3})
		time.Sleep(15 * time.Second)
	}
	stopSurvivor()
	d.cluster.create("stored", 1, 2, map[string]string{"remote.storage.enable": "true"})
	d.writeTo("stored", 10)
	d.cluster.flush()
	if survivorKnowsGroups {
		d.cluster.commit("behind", "local", 0, 1)
	}
	d.sim.Start(3, false)
	require.NoError(t, d.sim.AwaitReady(waitTimeout))
	stopSurvivor()
	if !survivorKnowsGroups { // the store is then ahead, which also pauses the backup
		d.writeTo("stored", 10)
	}
	d.cluster.commit("behind", "stored", 0, 7)
	d.cluster.commit("ahead", "stored", 0, 15)
	d.writeTo("local", 10)
	d.cluster.create("later", 1, 2, map[string]string{"remote.storage.enable": "true"})
	d.writeTo("later", 10)
	d.cluster.commit("behind", "local", 0, 4)
	d.cluster.commit("behind", "later", 0, 7)
	d.cluster.commit("ahead", "local", 0, 15)
	d.cluster.commit("active", "local", 0, 2)
	d.cluster.flush()
	d.destroy()
}

func (d *disaster) recoverGroups(storedRecords int64) {
	t := d.world.t
	d.forceQuorum()
	d.replaceAndElect()
	d.writeTo("local", 20)
	d.supersedeOffsets("active", "local")
	require.Contains(t, d.refusalOf(recovery.ResumePath), "run `strandline tier recover --execute`")

	plan := d.cluster.recover()
	require.Equal(t, []string{"ahead", "behind"}, plan.RefilledGroups)
	require.Equal(t, map[string]int64{"active": 4, "ahead": 10, "behind": 4},
		d.positions("local", "active", "ahead", "behind"))
	if storedRecords > 10 { // the store is ahead
		require.Equal(t, []string{"ahead", "behind"}, plan.RaisedGroups)
	}
	require.Equal(t, map[string]int64{"ahead": min(15, storedRecords), "behind": 7},
		d.positions("stored", "ahead", "behind"))
	d.resume()

	d.forget("ahead", "local")
	d.cluster.recover()
	d.cluster.recover("later")
	require.Empty(t, d.positions("local", "ahead"))
	require.Equal(t, map[string]int64{"behind": 7}, d.positions("later", "behind"))
}

// refusalOf sends the request of a `strandline tier` command, and returns its error.
func (c *cluster) refusalOf(path string) string {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.Topics = extension.AdminActionElectionType, []kmsg.ElectLeadersRequestTopic{}
	req.UnknownTags.Set(extension.Tag, []byte(path))
	resp, err := req.RequestWith(ctx, c.client.SeedBrokers()[0])
	require.NoError(c.t, err)
	var response report.StatusResponse
	require.NoError(c.t, json.Unmarshal(extension.TagOf(&resp.UnknownTags), &response))
	return response.Error
}

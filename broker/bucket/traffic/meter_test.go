package traffic

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

var topic = cluster.TopicID{7}

// newMeter returns the meter of broker 1. Brokers 1 and 2 are in zone a, 3 is in b, and 4 has no rack.
func newMeter(t *testing.T) (m *Meter, apply func(...command.Record)) {
	img := image.Empty()
	apply = func(records ...command.Record) {
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, command.Command{
			Level:           1,
			Sequence:        img.Index(),
			ControllerEpoch: 1,
			Records:         records,
		})
		require.NoError(t, err)
	}
	apply(command.ControllerStarted{Node: 1}, command.TopicCreated{ID: topic, Name: "t", Partitions: 1},
		command.PartitionsAdded{
			Topic:      topic,
			Total:      1,
			Partitions: []command.NewPartition{{Leader: 1, Replicas: []cluster.BrokerID{1}, ISR: []cluster.BrokerID{1}}},
		})
	for i, rack := range []string{"a", "a", "b", ""} {
		apply(command.BrokerRegistered{ID: cluster.BrokerID(i + 1), Rack: rack})
	}
	return New("a", func() *image.Image { return img }), apply
}

func produce(m *Meter, c *Conn, zone, id string, bytes int) {
	m.Client(c, zone, []byte(id), "User:alice", "10.0.0.9:4711").Count(Produce, topic, bytes)
}

func alice(id string) Identity { return Identity{id, "10.0.0.9", "User:alice"} }

func TestBytesAreCountedByWhereTheOtherEndIs(t *testing.T) {
	m, apply := newMeter(t)
	for to := range cluster.BrokerID(6) {
		m.CountSentToBroker(Replication, topic, to, 1<<to)
	}
	var c Conn
	produce(m, &c, "a", "near", 1)
	produce(m, &c, "b", "far", 20)
	produce(m, &c, "", "none", 300)
	produce(m, &c, "elsewhere", "other", 4000)
	require.Equal(t, map[Flow]float64{
		{topic, Replication, CrossZone}: 1 << 3,
		{topic, Produce, SameZone}:      1,
		{topic, Produce, CrossZone}:     20,
		{topic, Produce, UnknownZone}:   4300,
	}, m.Flows())
	require.Equal(t, map[Identity]float64{alice("none"): 300, alice("other"): 4000}, m.UnknownZoneBytesByClient())

	apply(command.TopicDeleted{Topic: topic})
	for range 2 {
		require.Len(t, m.Flows(), 4)
		require.Equal(t, 4300.0, m.Flows()[Flow{Cause: Produce, Reach: UnknownZone}])
	}
	_, kept := m.topics.Load(topic)
	require.False(t, kept)
}

func TestABrokerWithoutARackCountsNothing(t *testing.T) {
	m := New("", nil)
	m.CountSentToBroker(Forward, topic, 3, 1)
	produce(m, new(Conn), "", "none", 1)
	m.DecayClientWeights()
	require.Empty(t, m.Flows())
	require.Empty(t, m.UnknownZoneBytesByClient())
}

func TestCountingDoesNotAllocate(t *testing.T) {
	m, _ := newMeter(t)
	c, id := new(Conn), []byte(strings.Repeat("\xff", 2*nameMax))
	require.Zero(t, testing.AllocsPerRun(100, func() {
		m.CountSentToBroker(Replication, topic, 3, 1)
		for _, zone := range []string{"a", "b", ""} {
			m.Client(c, zone, id, "User:alice", "10.0.0.9:4711").Count(Consume, topic, 1)
		}
	}))
	require.Equal(t, map[Identity]float64{alice("?"): 101}, m.UnknownZoneBytesByClient())
}

func TestInventedIDsDoNotDisplaceALargeClient(t *testing.T) {
	m, _ := newMeter(t)
	produce(m, new(Conn), "", "large", 1000)
	var c Conn
	for i := range 10 * clientsMax {
		produce(m, &c, "", fmt.Sprint(i), 1+i%9)
		require.LessOrEqual(t, len(m.clients.rows), clientsMax)
	}
	require.Equal(t, 1000.0, m.UnknownZoneBytesByClient()[alice("large")])
}

func TestClientsThatHaveLeftGiveWay(t *testing.T) {
	m, _ := newMeter(t)
	for i := range clientsMax - 1 {
		produce(m, new(Conn), "", fmt.Sprint(i), 1000+i)
	}
	for range 8 {
		m.DecayClientWeights()
	}
	produce(m, new(Conn), "", "new", 100)
	produce(m, new(Conn), "", "one too many", 1)
	require.Equal(t, 100.0, m.UnknownZoneBytesByClient()[alice("new")])
}

func TestBytesThatMissTheLockAreAddedLater(t *testing.T) {
	m, _ := newMeter(t)
	client := m.Client(new(Conn), "", []byte("busy"), "User:alice", "10.0.0.9:4711")
	var counting sync.WaitGroup
	m.clients.mu.Lock()
	for range 4 {
		counting.Go(func() { client.Count(Consume, topic, 10) })
	}
	counting.Wait()
	m.clients.mu.Unlock()
	client.Count(Consume, topic, 1)
	require.Equal(t, map[Identity]float64{alice("busy"): 41}, m.UnknownZoneBytesByClient())
}

func TestWhichProducersWouldGoDirect(t *testing.T) {
	for name, c := range map[string]struct {
		java, idempotent                  bool
		batchBytes, perSecond, partitions int
		want                              bool
	}{
		"Java at 1 MB/s":                {true, true, 5000, 200, 1, true},
		"the same on twelve partitions": {true, true, 5000, 200, 12, false},
		"Java at 100 KB/s":              {true, true, 1000, 100, 1, false},
		"Connect at 100 KB/s":           {true, false, 1000, 100, 1, true},
		"tuned Java":                    {true, true, 100_000, 100, 1, false},
		"librdkafka":                    {false, false, 5000, 200, 1, false},
		"another client with full batches of 16 KiB": {false, true, 16_000, 200, 1, true},
	} {
		f, now, got := Forecast{Java: c.java}, time.Unix(1, 0), false
		for i := range 3 * c.perSecond {
			now = now.Add(time.Second / time.Duration(c.perSecond))
			got = f.RecordAndPredictBypass(now, cluster.TopicPartition{Topic: topic, Partition: int32(i % c.partitions)},
				c.batchBytes, 10, c.idempotent)
		}
		require.Equal(t, c.want, got, name)
	}
}

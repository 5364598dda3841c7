package billing

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/traffic"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// mibps is the bytes a month of 1 MiB/s.
const mibps = 730 * 3600 << 20

var defaultBucket = config.Bucket{
	Linger:   250 * time.Millisecond,
	MaxBytes: 8 << 20,
	MinBytes: 128 << 10,
	Adaptive: true,
}

// zoned is a cluster with a broker in each of its racks.
type zoned struct {
	t        *testing.T
	img      *image.Image
	readings map[cluster.BrokerID]*ZoneReading
	bucket   config.Bucket
}

func newZoned(t *testing.T, racks ...string) *zoned {
	z := &zoned{t, image.Empty(), map[cluster.BrokerID]*ZoneReading{}, defaultBucket}
	z.apply(command.ControllerStarted{Node: 1})
	for i, rack := range racks {
		z.apply(command.BrokerRegistered{ID: cluster.BrokerID(i + 1), Rack: rack})
		z.readings[cluster.BrokerID(i+1)] = &ZoneReading{ObservedSeconds: projectionWindow.Seconds()}
	}
	return z
}

func (z *zoned) apply(records ...command.Record) {
	var err error
	z.img, _, err = z.img.Apply(image.Position{Index: z.img.Index() + 1, Term: 1}, command.Command{
		Level:           1,
		Sequence:        z.img.Index(),
		ControllerEpoch: 1,
		Records:         records,
	})
	require.NoError(z.t, err)
}

func (z *zoned) create(name, path string, replicas ...cluster.BrokerID) cluster.TopicID {
	id := cluster.TopicID{byte(z.img.TopicCount() + 1)}
	z.apply(command.TopicCreated{
		ID:         id,
		Name:       name,
		Partitions: 1,
		Configs:    map[string]string{config.WritePathKey: path},
	},
		command.PartitionsAdded{
			Topic:      id,
			Total:      1,
			Partitions: []command.NewPartition{{Leader: replicas[0], Replicas: replicas, ISR: replicas}},
		})
	return id
}

// flow spreads a rate in MiB/s over the brokers.
func (z *zoned) flow(topic cluster.TopicID, cause traffic.Cause, reach traffic.Locality, rate float64) {
	for _, r := range z.readings {
		f := traffic.Flow{Topic: topic, Cause: cause, Reach: reach}
		r.Flows = append(r.Flows, FlowBytes{f, Bytes{1, rate * mibps / float64(len(z.readings))}})
	}
}

// ordinary adds a topic with a producer in each of three zones.
func (z *zoned) ordinary(name string, rate float64, replicas ...cluster.BrokerID) cluster.TopicID {
	id := z.create(name, config.WritePathDirect, replicas...)
	z.flow(id, traffic.Produce, traffic.SameZone, rate/3)
	z.flow(id, traffic.Produce, traffic.CrossZone, 2*rate/3)
	z.flow(id, traffic.Replication, traffic.CrossZone, rate*float64(len(replicas)-1))
	return id
}

func (z *zoned) estimate() *ZoneEstimate {
	return NewZoneEstimate(z.img, func(t *image.Topic) bool { return t.Name != "hidden" }, z.readings, z.bucket,
		config.DefaultPrices())
}

// The figures are those of three brokers that take 10 MiB/s.
func TestTheBusyClustersTraffic(t *testing.T) {
	z := newZoned(t, "a", "b", "c")
	z.ordinary("hidden", 50, 1, 2, 3)
	z.flow(z.create("inside", config.WritePathDirect, 1), traffic.Consume, traffic.SameZone, 1)
	z.flow(z.ordinary("orders", 10, 1, 2, 3), traffic.Consume, traffic.UnknownZone, 10)
	e := z.estimate()
	require.Len(t, e.Topics, 1)
	require.False(t, e.Rough)
	require.InDelta(t, 1369, e.DollarsPerMonth, 1)
	for cause, want := range map[string]float64{
		"produce":     342,
		"replication": 1027,
		"consume":     0,
		"forward":     0,
		UnknownCause:  513,
	} {
		require.InDelta(t, want, e.Topics[0].Causes[cause].DollarsPerMonth, 1, cause)
	}
	s := e.Topics[0].Switch
	require.InDelta(t, 183, s.StoreDollars, 1)
	require.InDelta(t, 1369-14-183, s.DollarsPerMonth, 1)

	e.Reprice(config.Prices{Zone: 0})
	require.Zero(t, e.DollarsPerMonth)
	require.InDelta(t, -183, s.DollarsPerMonth, 1)
}

func TestWhatASwitchSaves(t *testing.T) {
	for name, c := range map[string]struct {
		build     func(*zoned)
		dollars   float64
		noBundles string
	}{
		"too slow for bundles": {func(z *zoned) { z.ordinary("t", 1, 1, 2, 3) }, 0, SmallBundles},
		"small bundles lose":   {func(z *zoned) { z.ordinary("t", 1, 1, 2, 3); z.bucket.MinBytes = 0 }, 135.5 - 183, ""},
		"full bundles":         {func(z *zoned) { z.ordinary("t", 192, 1, 2, 3) }, 192*135.5 - 2*183, ""},
		"one replica":          {func(z *zoned) { z.ordinary("t", 10, 1) }, 0, OneZone},
		// Half of the crossing producers have a replica in their zone. Two brokers write, and one reads each bundle.
		"two replicas": {func(z *zoned) { z.ordinary("t", 10, 1, 2) }, 0.99*(513+171) - 113.5, ""},
		"half would go direct": {
			func(z *zoned) { z.flow(z.ordinary("t", 10, 1, 2, 3), traffic.Untuned, traffic.SameZone, 5) }, 5*135.5 - 183, "",
		},
		"all would go direct": {
			func(z *zoned) { z.flow(z.ordinary("t", 10, 1, 2, 3), traffic.Untuned, traffic.SameZone, 10) }, 0, SmallBundles,
		},
		"consumers are steered without bundles": {func(z *zoned) {
			z.flow(z.ordinary("t", 1, 1, 2, 3), traffic.Consume, traffic.CrossZone, 2)
		}, 102.7, SmallBundles},
		"a bucket topic already pays for the bundles": {func(z *zoned) {
			z.ordinary("t", 1, 1, 2, 3)
			z.flow(z.create("hidden", config.WritePathBucket, 1, 2, 3), traffic.Produce, traffic.SameZone, 10)
		}, 135.5, ""},
	} {
		t.Run(name, func(t *testing.T) {
			z := newZoned(t, "a", "b", "c")
			c.build(z)
			s := z.estimate().Topics[0].Switch
			require.InDelta(t, c.dollars, s.DollarsPerMonth, 2)
			require.Equal(t, c.noBundles, s.NoBundles)
		})
	}
}

func TestSmallTopicsSaveTogether(t *testing.T) {
	z := newZoned(t, "a", "b", "c")
	for i := range 10 {
		z.ordinary(fmt.Sprint(i), 1, 1, 2, 3)
	}
	z.flow(z.create("switched", config.WritePathBucket, 1, 2, 3), traffic.Forward, traffic.CrossZone, 0.1)
	e := z.estimate()
	require.Zero(t, e.Topics[0].Switch.DollarsPerMonth)
	require.InDelta(t, 1369-14-183, e.Switch.DollarsPerMonth, 1)
	require.Equal(t, "switched", e.Topics[10].Topic)
	require.Nil(t, e.Topics[10].Switch)
}

func TestAnEstimateOfTrafficNamesWhatItLacks(t *testing.T) {
	z := newZoned(t, "a", "b", "c", "", "a")
	z.ordinary("t", 10, 1, 2, 3)
	delete(z.readings, 2)
	z.readings[3].ObservedSeconds = 0
	for i := range 12 {
		client := ZoneClient{traffic.Identity{ClientID: fmt.Sprint(i)}, Priced{Bytes: Bytes{1, float64(i << 30)}}}
		z.readings[1].Clients, z.readings[5].Clients = append(z.readings[1].Clients, client),
			append(z.readings[5].Clients, client)
	}
	z.readings[1].Direct, z.readings[5].Direct = map[string]Bytes{"small": {1, 2}, "put_failed": {}},
		map[string]Bytes{"small": {1, 2}}
	e := z.estimate()
	require.Equal(t, Coverage{projectionWindow.Seconds(), true, []cluster.BrokerID{3}, []cluster.BrokerID{2}}, e.Coverage)
	require.Equal(t, []cluster.BrokerID{4}, e.WithoutRack)
	require.Nil(t, e.Topics[0].Switch, "a part of the traffic would give the wrong advice")
	require.Equal(t, map[string]Bytes{"small": {2, 4}}, e.Direct)
	require.Len(t, e.Clients, listedClientsMax)
	require.Equal(t, ZoneClient{traffic.Identity{ClientID: "11"}, Priced{Bytes{2, 22 << 30}, 0.44}}, e.Clients[0])
}

func TestTrafficIsProjectedFromTheLastDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newZoned(t, "a", "b")
		topic := z.create("t", config.WritePathDirect, 1, 2)
		m := &ZoneMeter{
			Traffic: traffic.New("a", func() *image.Image { return z.img }),
			Direct:  func() map[string]float64 { return nil },
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go m.Run(ctx)
		m.Traffic.CountSentToBroker(traffic.Replication, topic, 2, 1e6) // part of the start
		time.Sleep(warmUpTime + time.Second)
		require.Zero(t, m.Read().ObservedSeconds)
		for hour := range 48 { // without a status request meanwhile
			m.Traffic.CountSentToBroker(traffic.Replication, topic, 2, 100*(1+hour/24))
			time.Sleep(time.Hour)
		}
		got := m.Read().Flows[0]
		require.Equal(t, 1e6+24*300, got.SinceStart)
		require.InEpsilon(t, 730*200, got.PerMonth, 0.001)
	})
}

func TestWhatTunedProducersWouldSave(t *testing.T) {
	z := newZoned(t, "a", "b", "c")
	z.flow(z.ordinary("t", 10, 1, 2, 3), traffic.Untuned, traffic.SameZone, 9)
	s := z.estimate().Topics[0].Switch
	require.InDelta(t, 0.9, s.UntunedShare, 0.001)
	require.InDelta(t, 10*135.5-183, s.Tuned.DollarsPerMonth, 2)
}

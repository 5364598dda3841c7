package zone

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

var racks = []*image.Broker{{Rack: "a"}, {Rack: "b"}, {Rack: "eu-1"}, {Rack: "eu-1-x"}, {Rack: "none-2"}, {}}

func TestOf(t *testing.T) {
	rules := config.Zones{Listeners: map[string]string{"B": "b", "FAR": "far"}}
	for network, zone := range map[string]string{
		"10.0.0.0/8":  "a",
		"10.1.0.0/16": "b",
		"10.9.0.0/16": "far",
		"fe80::/64":   "eu-1",
	} {
		rules.Networks = append(rules.Networks, config.ZoneNetwork{Zone: zone, Network: netip.MustParsePrefix(network)})
	}
	steered := func(zone string) Client { return Client{Zone: zone, Steered: true} }
	for _, c := range []struct {
		id, address, listener string
		want                  Client
	}{
		{id: "app"},
		{id: "zone="},
		{id: "zone=a", want: steered("a")},
		{id: "app,zone=a,x=y", want: steered("a")},
		{id: "app zone=b more", want: steered("b")},
		{id: "zone=a|source->target|MirrorSourceConnector|replication-consumer", want: steered("a")},
		{id: "app-zone=eu-1-StreamThread-1-consumer", want: steered("eu-1")},
		{id: "zone=eu-1-x-StreamThread-1-producer", want: steered("eu-1-x")},
		{id: "zone=eu-10"},
		{id: "zone=A"},
		{id: "timezone=a"},
		{id: "zone=far,zone=b,zone=a", want: steered("b")},
		{id: "zone=none"},
		{id: "zone=none-2", want: steered("none-2")},
		{address: "10.2.3.4", want: steered("a")},
		{address: "10.1.3.4", want: steered("b")},
		{address: "::ffff:10.1.3.4", want: steered("b")},
		{address: "fe80::1%eth0", want: steered("eu-1")},
		{address: "192.0.2.1"},
		{listener: "B", want: steered("b")},
		{id: "zone=eu-1", address: "10.2.3.4", listener: "B", want: steered("eu-1")},
		{id: "zone=far", address: "10.2.3.4", listener: "B", want: steered("a")},
		{address: "10.9.0.1", listener: "B", want: steered("b")},
		{address: "10.9.0.1", want: Client{Zone: "far"}},
		{listener: "FAR", want: Client{Zone: "far"}},
		{id: "zone=none-StreamThread-1", address: "10.2.3.4", want: Client{Zone: "a"}},
	} {
		address, _ := netip.ParseAddr(c.address)
		require.Equal(t, c.want, LocateClient(rules, racks, c.id, address, c.listener), "%+v", c)
	}
}

func FuzzClientID(f *testing.F) {
	for _, id := range []string{"", "zone=", "zone=zone=a", "xzone=a zone=eu-1-", "zone=none", "zone=\xff"} {
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id string) {
		of := func(id string) Client { return LocateClient(config.Zones{}, racks, id, netip.Addr{}, "") }
		got := of(id)
		require.Equal(t, got.Zone != "", got.Steered)
		if got.Steered {
			require.Contains(t, id, "zone="+got.Zone)
			require.True(t, slices.ContainsFunc(racks, func(b *image.Broker) bool { return b.Rack == got.Zone }))
		}
		require.Equal(t, got, of(id+"-StreamThread-1"))
		require.Equal(t, "b", of("zone=b|"+id).Zone)
		if !strings.Contains(id, "zone=") {
			require.Equal(t, "a", of(id+",zone=a").Zone)
		}
	})
}

type broker struct {
	rack, listener   string
	fenced, stopping bool
}

// imageOf returns an image with brokers from id 0 on, and a topic.
func imageOf(
	t *testing.T, brokers []broker, path string, partitions []command.NewPartition,
) (*image.Image, *image.Topic) {
	img := image.Empty()
	apply := func(records ...command.Record) {
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1},
			command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: img.Index(), TimeMs: 1, Records: records})
		require.NoError(t, err)
	}
	apply(command.ControllerStarted{}, command.ClusterCreated{ClusterID: "c"})
	for i, b := range brokers {
		id := cluster.BrokerID(i)
		apply(command.BrokerRegistered{
			ID:        id,
			Rack:      b.rack,
			Listeners: []request.Listener{{Name: b.listener, Host: "host.invalid", Port: 1}},
		})
		registered, _ := img.Broker(id)
		apply(command.BrokerState{ID: id, Epoch: registered.Epoch, Fenced: b.fenced, ShuttingDown: b.stopping})
	}
	id, count := cluster.TopicID{7, 1}, int32(len(partitions))
	apply(command.TopicCreated{
		ID:         id,
		Name:       "t",
		Partitions: count,
		Configs:    map[string]string{config.WritePathKey: path},
	},
		command.PartitionsAdded{Topic: id, Total: count, Partitions: partitions})
	topic, _ := img.Topic("t")
	return img, topic
}

func TestLeaderInRandomClusters(t *testing.T) {
	steered := 0
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		brokers, all := make([]broker, 6), []cluster.BrokerID{0, 1, 2, 3, 4, 5}
		for i := range brokers {
			brokers[i] = broker{
				[]string{"a", "b", ""}[rng.IntN(3)], []string{"L", "L", "L", "M"}[rng.IntN(4)], rng.IntN(6) == 0,
				rng.IntN(6) == 0,
			}
		}
		rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		p := command.NewPartition{Leader: all[0], Replicas: all[:5], ISR: all[:1+rng.IntN(5)]}
		if seed%10 == 0 {
			p.Leader = cluster.NoBroker
		}
		reversed := p
		reversed.ISR = slices.Clone(p.ISR)
		slices.Reverse(reversed.ISR)
		named := func(path, zone string, p command.NewPartition) cluster.BrokerID {
			img, topic := imageOf(t, brokers, path, []command.NewPartition{p})
			return AdvertisedLeader(img, topic, 0, zone, "L")
		}
		require.Equal(t, p.Leader, named(config.WritePathDirect, "a", p), "Z3")
		require.Equal(t, p.Leader, named(config.WritePathBucket, "", p), "brokers without a rack are no zone")
		got := named(config.WritePathBucket, "a", p)
		require.Equal(t, got, named(config.WritePathBucket, "a", reversed), "the order of the ISR")

		near := func(id cluster.BrokerID) bool { return brokers[id].rack == "a" && brokers[id].listener == "L" }
		fit := slices.DeleteFunc(slices.Clone(p.ISR), func(id cluster.BrokerID) bool {
			return !near(id) || brokers[id].fenced || brokers[id].stopping
		})
		if p.Leader == cluster.NoBroker || brokers[p.Leader].fenced || near(p.Leader) || len(fit) == 0 {
			require.Equal(t, p.Leader, got, "seed %d", seed)
		} else {
			require.Contains(t, fit, got, "seed %d", seed)
			steered++
		}
	}
	require.Greater(t, steered, 50)
}

func TestReplicasInOneZoneShareThePartitions(t *testing.T) {
	const count = 600
	brokers := []broker{
		{rack: "b", listener: "L"}, {rack: "a", listener: "L"}, {rack: "a", listener: "L"}, {rack: "a", listener: "L"},
	}
	all := []cluster.BrokerID{0, 1, 2, 3}
	named := func(isr []cluster.BrokerID) (ids []cluster.BrokerID) {
		img, topic := imageOf(t, brokers, config.WritePathBucket,
			slices.Repeat([]command.NewPartition{{Replicas: all, ISR: isr}}, count))
		for i := range int32(count) {
			ids = append(ids, AdvertisedLeader(img, topic, i, "a", "L"))
		}
		require.Zero(t, testing.AllocsPerRun(10, func() { AdvertisedLeader(img, topic, 0, "a", "L") }))
		return ids
	}
	before, after, shares := named(all), named(all[:3]), map[cluster.BrokerID]int{}
	for i, id := range before {
		shares[id]++
		if id != 3 {
			require.Equal(t, id, after[i], "only the partitions of the replica that left move")
		}
	}
	for _, id := range all[1:] {
		require.InDelta(t, count/3, shares[id], count/15)
	}
	require.Equal(t, []cluster.BrokerID{2, 1, 2, 1, 2, 3, 2, 2, 3, 3, 1, 3}, before[:12], "releases must agree (Z1)")
}

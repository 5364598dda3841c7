package timers

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

// A service manager kills a broker that takes too long to stop. integration/process sends the real signals.
func TestAStopEndsInTime(t *testing.T) {
	const unhindered, promised = time.Second, 10 * time.Second
	for name, row := range map[string]struct {
		nodes  int32
		hinder func(c *cluster, store *faultstore.Store)
		limit  time.Duration
	}{
		"idle connections and long polls": {1, func(c *cluster, _ *faultstore.Store) {
			c.dial()
			poll := kit.Fetch(11, "t", 0, int64(len(records)), 1<<20)
			poll.MaxWaitMillis = 60_000
			poll.MinBytes = 1
			c.dial().Send(poll)
		}, unhindered},
		"a member that waits for a rebalance": {1, (*cluster).parkAMember, unhindered},
		"a client that does not read": {1, func(c *cluster, _ *faultstore.Store) {
			large := &kgo.Record{Topic: "t", Value: make([]byte, 900_000)}
			require.NoError(c.t, c.client.ProduceSync(c.t.Context(), large).FirstErr())
			reader := c.dial()
			for range 4 {
				reader.Send(kit.Fetch(11, "t", 0, 0, 32<<20))
			}
		}, promised},
		"a store that hangs": {1, func(c *cluster, store *faultstore.Store) {
			store.Add(faultstore.Rule{Hang: true})
			c.write("t")
		}, promised},
		"no quorum": {3, func(c *cluster, _ *faultstore.Store) {
			c.Inject(chaos.Fault{Kind: chaos.Kill, Node: 2, Abrupt: true})
			c.Inject(chaos.Fault{Kind: chaos.Kill, Node: 3, Abrupt: true})
		}, promised},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := faultstore.New(mem.New(), 1)
				c := startPlain(t, sim.Plain{Seed: 1, Nodes: row.nodes, Store: store, Log: io.Discard}, 1)
				c.createOn("t", tiered+" segment.ms=1000", 1)
				c.write("t")
				row.hinder(c, store)
				time.Sleep(rest)

				began := time.Now()
				c.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
				require.Less(t, time.Since(began), row.limit)
				store.Clear()
			})
		})
	}
}

// dial connects to node 1.
func (c *cluster) dial() *kit.Raw {
	conn, err := c.Dial(c.t.Context(), c.Address(1))
	require.NoError(c.t, err)
	return kit.NewRaw(c.t, conn)
}

// parkAMember leaves a join that waits for the group's other member.
func (c *cluster) parkAMember(*faultstore.Store) {
	join := func(instance string) *kmsg.JoinGroupRequest {
		return &kmsg.JoinGroupRequest{
			Version:                9,
			Group:                  "g",
			InstanceID:             &instance,
			SessionTimeoutMillis:   60_000,
			RebalanceTimeoutMillis: 60_000,
			ProtocolType:           "any",
			Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
		}
	}
	_, err := c.admin.FetchOffsets(c.t.Context(), "g") // waits for the coordinator
	require.NoError(c.t, err)
	require.Zero(c.t, c.dial().Call(join("first")).(*kmsg.JoinGroupResponse).ErrorCode)
	c.dial().Send(join("second"))
	time.Sleep(time.Second)
	groups, err := c.admin.DescribeGroups(c.t.Context(), "g")
	require.NoError(c.t, err)
	require.Equal(c.t, "PreparingRebalance", groups["g"].State)
}

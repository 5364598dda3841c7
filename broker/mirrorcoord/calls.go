package mirrorcoord

import (
	"context"
	"slices"
	"sync"
	"time"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

// The calls between brokers.
const (
	statesMethod     = "mirror.states"
	lastRoundMethod  = "mirror.last-round"
	leftBehindMethod = "mirror.left-behind"
	promoteMethod    = "mirror.promote"
	writableMethod   = "mirror.writable"
)

const (
	answerTimeout = 3 * time.Second
	pollInterval  = 50 * time.Millisecond
)

func register[Req, Reply any](c *Coordinator, method string, serve func(context.Context, Req) (Reply, error)) {
	peer.Handle(c.cfg.Mesh, method, peer.InterBroker, func(ctx context.Context, _ peer.Identity, req Req) (Reply, error) {
		return serve(ctx, req)
	})
}

// call runs a method on a broker. local is the function that was registered for it.
func call[Req, Reply any](
	ctx context.Context,
	c *Coordinator,
	to cluster.BrokerID,
	method string,
	local func(context.Context, Req) (Reply, error),
	req Req,
) (Reply, error) {
	if to == c.cfg.Self {
		return local(ctx, req)
	}
	return peer.CallBroker[Reply](ctx, c.cfg.Mesh, to, method, req)
}

// callAll runs a method on all brokers that are not fenced.
func callAll[Req, Reply any](
	ctx context.Context, c *Coordinator, method string, local func(context.Context, Req) (Reply, error), req Req,
) (map[cluster.BrokerID]Reply, map[cluster.BrokerID]error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	var mu sync.Mutex
	replies, failed := map[cluster.BrokerID]Reply{}, map[cluster.BrokerID]error{}
	peer.AskAll(slices.All(c.cfg.Metadata.Image().Brokers()), func(_ int, b *image.Broker) {
		if b.Fenced {
			return
		}
		reply, err := call(ctx, c, b.ID, method, local, req)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failed[b.ID] = err
		} else {
			replies[b.ID] = reply
		}
	})
	return replies, failed
}

func (c *Coordinator) localStates(_ context.Context, name string) ([]mirror.PartitionState, error) {
	return c.cfg.States(name), nil
}

// states asks the leaders about a mirror's partitions. It ignores what a former leader says.
func (c *Coordinator) states(ctx context.Context, name string) (mirror.States, map[cluster.BrokerID]error) {
	replies, failed := callAll(ctx, c, statesMethod, c.localStates, name)
	states, img := mirror.States{}, c.cfg.Metadata.Image()
	for broker, reply := range replies {
		for _, s := range reply {
			if t, ok := img.Topic(s.Topic); ok && int(s.Partition) < len(t.Partitions) &&
				t.Partitions[s.Partition].Leader == broker {
				states[mirror.Partition{Topic: s.Topic, Index: s.Partition}] = s
			}
		}
	}
	return states, failed
}

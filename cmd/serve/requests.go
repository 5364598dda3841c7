package serve

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/api"
	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/broker/wire"
	"strandline/cmd/status/metrics"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// serve begins to answer requests. Until the broker is registered and unfenced
// its partitions have no leader, so produce and fetch answer a retriable code.
func (n *Node) serve(context.Context) error {
	var leads api.Leadership
	if n.mayCluster() {
		n.leadership = &leadership{n: n}
		leads = n.leadership
		n.offerSettling()
	}
	n.handler = api.New(api.Config{
		Cluster: servingCluster{n}, Replicas: hosted{n.replicas}, LogDirs: logDirs{n.replicas}, Groups: n.groups, GroupAdmin: n.groups,
		Refusals: api.NewRefusals(n.registry), Errors: api.NewErrorCounts(n.registry), CatchUp: n.meta.CatchUp, Page: n.status.PageForClient,
		Broker: n.cfg.Broker, BrokerEpoch: func() cluster.BrokerEpoch { return n.lifecycle.Epoch() }, Leadership: leads, Transactions: n.transactions, Verifier: n.router,
		RemoteFetchLimit: &n.tierLimits.fetch, LimitHit: n.metrics.LimitHit, Conversions: api.NewConversions(n.registry), Logger: n.cfg.Logger,
	})
	n.onClose("consumer groups", n.closeGroups) // before the replicas that it writes to
	n.onClose("transactions", n.closeTransactions)
	unsubscribe := n.meta.Subscribe(func(_ *image.Image, d *image.Delta) {
		if len(d.Brokers) > 0 {
			n.handler.BrokersChanged()
		}
	})
	n.handler.BrokersChanged()
	n.onClose("requests", func(context.Context) error {
		unsubscribe()
		return n.handler.Close()
	})
	n.metrics.DeclareLimit(metrics.LimitSeries)
	n.registry.MustRegister(append(metrics.FetchSessions(n.handler), metrics.Lag(n.status, n.groups, n.metrics.LimitHit))...)
	return nil
}

// servingCluster is the cluster as the handlers see it: a creation is answered once
// the new partitions can be written, so that a client's first produce need
// not be repeated.
type servingCluster struct{ n *Node }

func (s servingCluster) Image() *image.Image { return s.n.meta.Image() }

func (s servingCluster) Quorum() (watch.Quorum, error) {
	return s.n.meta.LeadersQuorum(context.Background())
}

func (s servingCluster) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	switch req.(type) {
	case request.CreateTopics, request.CreatePartitions:
		if err := s.n.roomToGrow(); err != nil {
			return nil, err
		}
	}
	if s.n.leadership != nil && s.n.leadership.Hung() { // its image might never show the outcome
		return nil, request.Refuse(request.ErrNotController, "a disk of broker %d hangs; ask another broker", s.n.cfg.Broker.NodeID)
	}
	if _, bounded := ctx.Deadline(); !bounded && s.n.mayCluster() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.n.cfg.Broker.RequestTimeout)
		defer cancel()
	}
	result, err := tierLimited(s).Submit(ctx, req)
	if errors.Is(err, request.ErrNotController) && ctx.Err() != nil {
		return nil, request.Refuse(request.ErrOutcomeUnknown, "%v", err) // REQUEST_TIMED_OUT, as in Kafka
	}
	if err != nil {
		return result, err
	}
	if create, ok := req.(request.CreateTopics); ok {
		created, _ := result.(request.CreateTopicsResult)
		awaitBrokers(ctx, tierLimited(s), create, created.Topics)
	}
	s.n.settle(ctx, grownTopics(req, result))
	return result, nil
}

// hosted is how the handlers find replicas.
type hosted struct{ *replicas.Manager }

func (h hosted) Get(tp cluster.TopicPartition) (api.Partition, error) {
	p, err := h.Manager.Get(tp)
	switch {
	case err == nil:
		return api.Hosted{Partition: p}, nil
	case errors.Is(err, replicas.ErrOffline):
		return nil, fmt.Errorf("%w: %w", partition.ErrStorage, err)
	default:
		return nil, err
	}
}

// handlerOf lets the server be made before the handler is.
type handlerOf struct{ n *Node }

// Serve hands a request to the handler.
func (h handlerOf) Serve(ctx context.Context, c *api.Conn, q *wire.Request, out *wire.Out) (api.Deferred, error) {
	if h.n.leadership != nil && h.n.turnstile.enter(q) {
		defer h.n.turnstile.leave()
	}
	if h.n.leadership != nil && (q.Key == wire.KeyMetadata || q.Key == wire.KeyFindCoordinator) {
		h.n.meta.AwaitFailover(ctx)
	}
	return h.n.handler.Serve(ctx, c, q, out)
}

package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/node"
	"strandline/metadata/peer"
	"strandline/metadata/request"
	"strandline/tiering/archive"
	"strandline/tiering/objstore"
	"strandline/tiering/sharing"
)

func (n *Node) clustered() bool { return n.meta.Image().Clustered() }

// shareStore opens the store of a cluster's broker before it joins, so that the
// controller can compare the stores first.
func (n *Node) shareStore(ctx context.Context) error {
	if !n.mayCluster() || !n.cfg.Broker.HasRole(config.RoleBroker) {
		return nil
	}
	return n.openStore(ctx)
}

func (n *Node) newSharing() *sharing.Checker {
	return sharing.New(sharing.Config{
		Mesh: n.mesh, Store: n.store, Private: n.cfg.Store == nil && n.store.Location().Scheme != objstore.SchemeS3,
		Others: n.otherBrokers, InUse: n.topicsNeedStore, Logger: n.cfg.Logger,
		Forming: func() bool { return len(n.meta.Image().Nodes()) < n.cfg.Broker.ConfiguredVoters() },
	})
}

// startSharing compares the stores again whenever a broker joins or restarts.
func (n *Node) startSharing() {
	n.sharing.Start(func() bool { return n.ownership.MayDelete() == nil })
	cancel := n.meta.Subscribe(func(_ *image.Image, d *image.Delta) {
		if d.Meta || len(d.Brokers) > 0 {
			n.sharing.Wake()
		}
	})
	n.onClose("comparison of object stores", func(context.Context) error {
		cancel()
		n.sharing.Close()
		return nil
	})
}

// checkJoinersStore runs on the controller. One without a broker has no store, and
// leaves the comparison to the start of the joining broker.
func (n *Node) checkJoinersStore(ctx context.Context, joiner request.Node) error {
	if n.sharing == nil || !slices.Contains(joiner.Roles, config.RoleBroker) {
		return nil
	}
	err := n.sharing.CheckJoin(ctx, peer.Endpoint{Node: joiner.ID, Address: joiner.Address})
	if errors.Is(err, sharing.ErrUnproved) {
		return fmt.Errorf("%w: %w", node.ErrNotYet, err)
	}
	return err
}

func (n *Node) otherBrokers() (others []sharing.Broker) {
	img := n.meta.Image()
	for _, other := range img.Nodes() {
		if other.ID == cluster.BrokerID(n.cfg.Broker.NodeID) || !slices.Contains(other.Roles, config.RoleBroker) {
			continue
		}
		b := sharing.Broker{Endpoint: peer.Endpoint{Node: other.ID, Address: other.Address}}
		if registered, ok := img.Broker(other.ID); ok {
			b.Epoch, b.Unfenced = registered.Epoch, !registered.Fenced
		}
		others = append(others, b)
	}
	return others
}

// topicsNeedStore reports whether a topic is tiered or still has remote segments.
func (n *Node) topicsNeedStore() bool {
	img, catalog := n.meta.Image(), n.meta.Catalog()
	for topic := range img.Topics() {
		if topic.Tiered {
			return true
		}
	}
	for tp := range catalog.Partitions() {
		sum, _ := catalog.Summary(tp)
		if _, exists := img.TopicByID(tp.Topic); exists && sum.LiveCount > 0 {
			return true
		}
	}
	return false
}

// confirmSweep is what the sweeper asks before it changes the store.
func (n *Node) confirmSweep(ctx context.Context) error {
	if err := n.sharing.MayDelete(ctx); err != nil {
		return err
	}
	return n.meta.CatchUp(ctx)
}

// sweepsDeletedTopics reports whether this broker removes the objects of deleted topics.
// While the tier is off, it removes them only if they are in its own store.
func (n *Node) sweepsDeletedTopics() bool {
	if n.tierIsOff() {
		own, _ := n.ownership.Location()
		for tp := range n.meta.Catalog().Partitions() {
			sum, _ := n.meta.Catalog().Summary(tp)
			if _, exists := n.meta.Image().TopicByID(tp.Topic); !exists && sum.Location != "" {
				return sum.Location == own
			}
		}
	}
	return n.sharing.Responsible()
}

// tierLimited submits the requests of clients.
type tierLimited struct{ n *Node }

func (t tierLimited) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	return t.n.meta.Submit(ctx, t.n.withLocalStarts(ctx, t.n.limitTier(ctx, req)))
}

// limitTier marks a request that could tier a topic while the tier is off.
func (n *Node) limitTier(ctx context.Context, req request.Request) request.Request {
	if !n.clustered() {
		return req
	}
	switch req := req.(type) {
	case request.CreateTopics:
		why := n.whyNoTier(ctx, slices.ContainsFunc(req.Topics, n.wantsTier))
		req.Topics = slices.Clone(req.Topics)
		for i := range req.Topics {
			req.Topics[i].NoTier = why
		}
		return req
	case request.AlterConfigs:
		why := n.whyNoTier(ctx, slices.ContainsFunc(req.Resources, func(a request.AlterConfig) bool {
			return slices.ContainsFunc(a.Ops, func(op request.ConfigOp) bool { return op.Key == image.TierKey })
		}))
		req.Resources = slices.Clone(req.Resources)
		for i := range req.Resources {
			req.Resources[i].NoTier = why
		}
		return req
	}
	return req
}

func (n *Node) wantsTier(t request.NewTopic) bool {
	if value, set := t.Configs[image.TierKey]; set {
		return strings.EqualFold(strings.TrimSpace(value), "true")
	}
	return (n.cfg.Broker.TierByDefault || n.cfg.Broker.TierCompactedByDefault) && !cluster.InternalTopic(t.Name)
}

// whyNoTier returns "" if topics may become tiered. Only a request that wants the
// tier waits for a comparison.
func (n *Node) whyNoTier(ctx context.Context, wanted bool) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !wanted {
		cancel()
	}
	err := n.sharing.MayTier(ctx)
	if err == nil {
		return ""
	}
	if wanted {
		n.cfg.Logger.Warn("a topic cannot be tiered", "cause", err)
	}
	return err.Error()
}

// checkOwner refuses a store that answers but is not the cluster's. Without this, the
// first broker to start could make a wrong store the one that the others must match.
func (n *Node) checkOwner(ctx context.Context, live map[string]int64) error {
	owner, _, err := n.ownership.Peek(ctx, time.Second)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnanswered, err)
	}
	if _, known := live[owner.LocationID]; !known && !n.acceptsLoss() {
		return n.orAcceptLoss(fmt.Errorf("remote.store.url is %s, which does not hold the cluster's remote segments: "+
			"mount the shared folder, give this node the remote.store settings of the others, or copy the tier to a shared store with `strandline tier move`", n.store.Location()))
	}
	return nil
}

// tierIsOff reports whether the brokers have different stores, which no topic needs.
func (n *Node) tierIsOff() bool {
	return n.sharing != nil && n.sharing.Problem() != nil && !n.topicsNeedStore()
}

// storeStatus adds the comparison with the other brokers to the store's health.
func (n *Node) storeStatus() archive.StoreStatus {
	s := n.archiver.Store()
	switch problem := n.sharing.Problem(); {
	case problem == nil:
	case n.topicsNeedStore():
		s.OK, s.LastError = false, problem.Error()
	default:
		s.Warnings = append(slices.Clone(s.Warnings), problem.Error())
	}
	return s
}

package serve

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strandline/broker/admin"
	"strandline/cmd/ready"
	"strandline/cmd/status/metrics"
)

func (n *Node) listenAdmin() error {
	n.status = n.newReporter()
	n.admin = admin.New(admin.Config{
		Ready: n.status.Readiness, Metrics: metrics.WithHungDisks(n.registry, n.disks, n.watchedDirs()), Logger: n.cfg.Logger,
		Handlers: n.status.Handlers(),
	})
	n.onClose("admin listener", n.admin.Close)
	var addresses []string
	for _, address := range n.cfg.Broker.AdminListeners {
		bound, err := n.admin.Listen(address)
		switch {
		case errors.Is(err, admin.ErrAddress):
			return &ExitError{Code: ExitConfig, Err: fmt.Errorf("admin.listeners: %w", err)}
		case err != nil:
			return &ExitError{Code: ExitListen, Err: fmt.Errorf("admin.listeners: %w", err)}
		}
		if n.line.Admin == "" {
			n.line.Admin = bound
		}
		addresses = append(addresses, bound)
	}
	// The commands find the admin listener with DescribeConfigs, so the key has to
	// show the bound port in place of port 0.
	if b := &n.cfg.Broker; !slices.Equal(addresses, b.AdminListeners) {
		static := map[string]string{}
		maps.Copy(static, b.Static)
		static["admin.listeners"] = strings.Join(addresses, ",")
		b.Static, b.AdminListeners = static, addresses
	}
	n.status.Admin = n.line.Admin
	n.status.Offer()
	n.registry.MustRegister(metrics.Cluster(n.status))
	n.admin.Serve()
	if n.cfg.Listening != nil {
		n.cfg.Listening()
	}
	return nil
}

// peersPatience bounds how long a broker of a cluster waits for its partitions and
// coordinators before it announces itself. They may depend on other brokers.
const peersPatience = 2 * time.Second

// becomeReady waits until every replica that this broker leads can be written
// and read and their coordinators are loaded, and says so once. One whose log does
// not open may never be: clients are served without it, and the others do not wait.
// Clients are served while coordinators load, too: they answer that they do.
func (n *Node) becomeReady(ctx context.Context, began time.Time) error {
	var served time.Time
	for unfenced := time.Now(); ; {
		clustered := n.meta.Image().Clustered()
		servable, unopened := n.replicas.Servable()
		// In a cluster, the other brokers already send clients here.
		if (servable || clustered) && !n.ready.Load() {
			if err := n.server.Serve(); err != nil {
				return err
			}
			n.ready.Store(true)
			n.meter.Started()
			served = time.Now()
			if len(unopened) > 0 {
				n.cfg.Logger.Error("clients are served, but partitions cannot be opened: the broker is ready once they are gone or can be read",
					"partitions", strings.Join(unopened, "; "), "remedy", "bring their folders back from a copy and restart, or delete the topics")
			}
		}
		if servable && !n.coordinates.Load() {
			n.coordinates.Store(n.coordinated.Settled(time.Since(served), n.cfg.Logger))
		}
		if servable && len(unopened) == 0 && n.coordinates.Load() {
			break
		}
		if clustered && time.Since(unfenced) >= peersPatience {
			n.coordinates.Store(true)
			break
		}
		select {
		case <-time.After(min(max(time.Since(unfenced)/50, time.Millisecond), 100*time.Millisecond)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	b := n.cfg.Broker
	n.line.Data = strings.Join(b.LogDirs, ", ")
	n.line.Tier = n.tierInUse()
	n.line.StartMS = time.Since(began).Milliseconds()
	n.cfg.Logger.Info("broker ready", "node.id", n.line.NodeID, "cluster.id", n.line.ClusterID, "listeners", strings.Join(n.line.Listeners, ","),
		"admin", n.line.Admin, "data", strings.Join(b.LogDirs, ","), "tier", n.line.Tier, "start_ms", n.line.StartMS)
	return nil
}

// tierInUse returns the URL of the store, or ready.TierOff.
func (n *Node) tierInUse() string {
	b := &n.cfg.Broker
	if n.location.TierIsOff() {
		return ready.TierOff
	}
	if b.Store.Explicit || b.TierByDefault || b.TierCompactedByDefault {
		return b.Store.URL
	}
	for topic := range n.meta.Image().Topics() {
		if topic.Tiered {
			return b.Store.URL
		}
	}
	return ready.TierOff
}

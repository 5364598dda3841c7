package serve

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const (
	// resolveTimeout bounds the lookup of all hosts in max.connections.per.ip.overrides.
	resolveTimeout = 5 * time.Second
	// warnedMax bounds the set of logged warnings, because clients choose the key names.
	warnedMax = 10_000
)

// dynamicConfig applies the limits on connections and on the tier set through
// AlterConfigs, and logs the overrides that have no effect. Other parts read their
// own keys from the image.
type dynamicConfig struct {
	n       *Node
	atStart config.Layers
	warned  map[config.Warning]bool
}

// followConfig applies the stored broker overrides and then follows their changes.
func (n *Node) followConfig(ctx context.Context) error {
	d := &dynamicConfig{n: n, warned: map[config.Warning]bool{}}
	d.atStart = d.layers()
	n.cfg.Broker.SizePools(d.atStart)
	d.apply(ctx)

	// A host lookup may block, which a subscriber must not, so a goroutine does the work.
	changed := make(chan struct{}, 1)
	unsubscribe := n.meta.Subscribe(func(_ *image.Image, delta *image.Delta) {
		if len(delta.Configs) > 0 {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	})
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var follower sync.WaitGroup
	follower.Go(func() {
		for {
			select {
			case <-changed:
				d.apply(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	n.onClose("dynamic configuration", func(context.Context) error {
		unsubscribe()
		cancel()
		follower.Wait()
		return nil
	})
	return nil
}

func (d *dynamicConfig) layers() config.Layers {
	img, b := d.n.meta.Image(), &d.n.cfg.Broker
	return config.Layers{Broker: img.BrokerConfig(cluster.BrokerID(b.NodeID)), Cluster: img.BrokerConfig(cluster.NoBroker), Static: b.Static}
}

func (d *dynamicConfig) apply(ctx context.Context) {
	layers, listeners := d.layers(), d.n.cfg.Broker.Listeners
	d.n.tierLimits.set(config.EffectiveTierRates(layers), d.n.cfg.Logger)
	limits := config.EffectiveConnections(layers, listeners)
	limits.Overrides = d.resolve(ctx, limits.Overrides)
	d.n.server.SetLimits(limits)

	if len(d.warned) > warnedMax {
		clear(d.warned)
	}
	for _, w := range config.DynamicWarnings(layers, listeners) {
		d.warnOnce(w)
	}
	for _, k := range config.BrokerKeys() {
		if k.NextStart && layers.BrokerInt(k.Name) != d.atStart.BrokerInt(k.Name) {
			d.warnOnce(config.Warning{Key: k.Name, Text: k.Name + " has no effect until the broker is restarted", NoEffect: true})
		}
	}
}

// resolve turns limits by host into limits by IP address. An entry for an address
// wins over an entry for a name that resolves to it.
func (d *dynamicConfig) resolve(ctx context.Context, byHost map[string]int) map[string]int {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	byIP := map[string]int{}
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		if ip := net.ParseIP(host); ip != nil {
			byIP[ip.String()] = byHost[host]
			continue
		}
		ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
		if err != nil {
			d.warnOnce(config.Warning{
				Key: "max.connections.per.ip.overrides", Text: "the limit for " + host + " has no effect: the name does not resolve; use an IP address",
				NoEffect: true,
			})
		}
		for _, ip := range ips {
			if _, set := byIP[ip.String()]; !set {
				byIP[ip.String()] = byHost[host]
			}
		}
	}
	return byIP
}

func (d *dynamicConfig) warnOnce(w config.Warning) {
	if !d.warned[w] {
		d.warned[w] = true
		logWarning(d.n.cfg.Logger, w)
	}
}

// protectedListener returns the listener that is exempt from the broker-wide
// connection limits. As in Kafka, that is the inter-broker listener, unless it is
// the only one for clients.
func protectedListener(b config.Broker) string {
	if len(b.AdvertisedListeners) > 1 {
		return b.InterBrokerListener
	}
	return ""
}

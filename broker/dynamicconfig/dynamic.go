package dynamicconfig

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const (
	// resolveTimeout bounds the lookup of all hosts in max.connections.per.ip.overrides.
	// Each silent name server takes 5 s.
	resolveTimeout = 15 * time.Second
	// rememberedWarningsMax bounds the set of logged warnings, because clients choose the key names.
	rememberedWarningsMax = 10_000
)

// Config configures WatchOverrides. All fields are required.
type Config struct {
	Broker *config.Broker // Follow sets the pool sizes in Broker before it returns
	Watch  interface {
		Image() *image.Image
		Subscribe(fn func(*image.Image, *image.Delta)) (cancel func())
	}
	LookupIP       func(ctx context.Context, network, host string) ([]net.IP, error)
	SetConnections func(config.Connections)
	Stores         *TLSStores // nil without TLS
	// Fetch and Copy limit the bytes per second from and to the tier.
	Fetch, Copy *ratelimit.Limiter
	Warn        func(config.Warning)
	Logger      *slog.Logger
}

type overrideApplier struct {
	Config
	atStart config.Layers
	started bool
	warned  map[config.Warning]bool
}

// WatchOverrides applies the stored broker overrides, and then their changes until stop is called.
func WatchOverrides(ctx context.Context, cfg Config) (stop func()) {
	d := &overrideApplier{Config: cfg, warned: map[config.Warning]bool{}}
	d.atStart = d.configLayers()
	d.Broker.SetPoolSizes(d.atStart)
	d.apply(ctx)
	d.started = true

	// Apply changes on a separate goroutine, because DNS lookups may block and metadata subscribers must not.
	changed := make(chan struct{}, 1)
	unsubscribe := d.Watch.Subscribe(func(_ *image.Image, delta *image.Delta) {
		if delta.BrokerConfigsChanged() {
			chans.Signal(changed)
		}
	})
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-changed:
				d.apply(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		unsubscribe()
		cancel()
		running.Wait()
	}
}

func (o *overrideApplier) configLayers() config.Layers {
	img, b := o.Watch.Image(), o.Broker
	return config.Layers{
		Broker:  img.BrokerConfig(cluster.BrokerID(b.NodeID)),
		Cluster: img.BrokerConfig(cluster.NoBroker),
		Static:  b.Static,
	}
}

func (o *overrideApplier) apply(ctx context.Context) {
	layers, listeners := o.configLayers(), o.Broker.Listeners
	rates := config.EffectiveTierRates(layers)
	o.setRate(o.Fetch, "remote.log.manager.fetch.max.bytes.per.second", rates.Fetch)
	o.setRate(o.Copy, "remote.log.manager.copy.max.bytes.per.second", rates.Copy)
	limits := config.EffectiveConnections(layers, listeners)
	limits.Overrides = o.resolveHosts(ctx, limits.Overrides)
	o.SetConnections(limits)

	if len(o.warned) > rememberedWarningsMax {
		clear(o.warned)
	}
	layers.Broker = o.Stores.unappliedOverrides(layers.Broker, o.started)
	for _, w := range config.DynamicWarnings(layers, listeners) {
		o.warnOnce(w)
	}
	for _, k := range config.BrokerKeys() {
		if k.NextStart && layers.BrokerInt(k.Name) != o.atStart.BrokerInt(k.Name) {
			o.warnOnce(config.Warning{
				Key:      k.Name,
				Text:     k.Name + " has no effect until the broker is restarted",
				NoEffect: true,
			})
		}
	}
}

func (o *overrideApplier) setRate(limiter *ratelimit.Limiter, key string, rate int64) {
	if before, _ := limiter.State(); cmp.Or(before, math.MaxInt64) != float64(rate) {
		o.Logger.Info("the tier's rate limit is set", key, rate)
	}
	limiter.SetRate(float64(rate))
}

// resolveHosts turns limits by host into limits by IP address. An entry for an address
// wins over an entry for a name that resolves to it.
func (o *overrideApplier) resolveHosts(ctx context.Context, byHost map[string]int) map[string]int {
	hosts := slices.Sorted(maps.Keys(byHost))
	addresses := o.lookUpAll(ctx, hosts)
	byIP := map[string]int{}
	for i, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			byIP[ip.String()] = byHost[host]
			continue
		}
		if len(addresses[i]) == 0 {
			o.warnOnce(config.Warning{
				Key:      "max.connections.per.ip.overrides",
				Text:     "the limit for " + host + " has no effect: the name does not resolve; use an IP address",
				NoEffect: true,
			})
		}
		for _, ip := range addresses[i] {
			if _, set := byIP[ip.String()]; !set {
				byIP[ip.String()] = byHost[host]
			}
		}
	}
	return byIP
}

// lookUpAll returns the addresses of each host that is a name. It asks for many at once, since each may be slow.
func (o *overrideApplier) lookUpAll(ctx context.Context, hosts []string) [][]net.IP {
	const lookupsMax = 32
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	addresses := make([][]net.IP, len(hosts))
	var lookups errgroup.Group
	lookups.SetLimit(lookupsMax)
	for i, host := range hosts {
		if net.ParseIP(host) == nil {
			lookups.Go(func() (err error) {
				addresses[i], err = o.LookupIP(ctx, "ip", host)
				return err
			})
		}
	}
	_ = lookups.Wait() // a failed lookup leaves no addresses
	return addresses
}

func (o *overrideApplier) warnOnce(w config.Warning) {
	if !o.warned[w] {
		o.warned[w] = true
		o.Warn(w)
	}
}

package keystore

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"strandline/internal/chans"
)

// reloadPollInterval is how often a Set reads its files.
const reloadPollInterval = 2 * time.Second

// Set holds the stores of a node's TLS listeners and reloads them. A nil Set has none.
type Set struct {
	stores  map[string]*Store
	log     *slog.Logger
	expiry  *prometheus.GaugeVec
	failing *prometheus.GaugeVec
	stop    context.CancelFunc
	stopped chan struct{}
}

// OpenSet opens a store for each listener. It returns nil if there is no listener.
func OpenSet(listeners map[string]Settings, log *slog.Logger, registry prometheus.Registerer) (*Set, error) {
	metrics := promauto.With(registry)
	s := &Set{stores: map[string]*Store{}, log: log, stopped: make(chan struct{})}
	s.expiry = metrics.NewGaugeVec(prometheus.GaugeOpts{
		Name: "strandline_tls_certificate_expiry_timestamp_seconds",
		Help: "When a TLS listener's certificate expires (store=key), and when the last CA of its trust store does (store=trust).",
	}, []string{"listener", "store"})
	s.failing = metrics.NewGaugeVec(prometheus.GaugeOpts{
		Name: "strandline_tls_reload_failing",
		Help: "1 while a listener's changed key or trust store is refused and the old one stays in use.",
	}, []string{"listener"})
	failures := metrics.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_tls_handshake_failures_total",
		Help: "TLS handshakes of clients and other nodes that failed, by cause.",
	}, []string{"listener", "cause"})
	queued := metrics.NewGaugeVec(prometheus.GaugeOpts{
		Name: "strandline_tls_handshakes_waiting",
		Help: "TLS handshakes that wait for a processor, because many clients connect at once.",
	}, []string{"listener"})
	for _, name := range slices.Sorted(maps.Keys(listeners)) {
		store, err := Open(listeners[name])
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", name, err)
		}
		store.failed = func(cause Cause) { failures.WithLabelValues(name, string(cause)).Inc() }
		failures.WithLabelValues(name, string(Other))
		store.queued = queued.WithLabelValues(name)
		s.stores[name] = store
		s.reportLoaded(name)
	}
	if len(s.stores) == 0 {
		return nil, nil
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	go s.poll(ctx)
	return s, nil
}

// ForListener returns a listener's store, or nil if the listener has no TLS.
func (s *Set) ForListener(listener string) *Store {
	if s == nil {
		return nil
	}
	return s.stores[listener]
}

// ByListener returns the stores of all TLS listeners. The caller must not change the result.
func (s *Set) ByListener() map[string]*Store {
	if s == nil {
		return nil
	}
	return s.stores
}

// Close stops polling the store files. It waits for a read in progress, but only until ctx ends.
func (s *Set) Close(ctx context.Context) error {
	if s != nil {
		s.stop()
		select {
		case <-s.stopped:
		case <-ctx.Done():
		}
	}
	return nil
}

func (s *Set) poll(ctx context.Context) {
	defer close(s.stopped)
	logged := map[string]string{} // the last logged reload error, by listener
	for chans.Sleep(ctx, reloadPollInterval) {
		for name, store := range s.stores {
			changed, err := store.Reload()
			if changed {
				s.reportLoaded(name)
			}
			if err == nil {
				delete(logged, name)
				s.failing.WithLabelValues(name).Set(0)
			} else if logged[name] != err.Error() {
				logged[name] = err.Error()
				s.failing.WithLabelValues(name).Set(1)
				s.log.Error("a changed key or trust store is refused, and the old one stays in use",
					"listener", name, "error", err)
			}
		}
	}
}

// reportLoaded reports the certificates that a listener now uses.
func (s *Set) reportLoaded(listener string) {
	m := s.stores[listener].current.Load()
	s.failing.WithLabelValues(listener).Set(0)
	if len(m.trusted) > 0 {
		s.expiry.WithLabelValues(listener, "trust").Set(float64(lastToExpire(m.trusted).NotAfter.Unix()))
	}
	if m.pair == nil {
		return
	}
	leaf := m.pair.Leaf
	s.expiry.WithLabelValues(listener, "key").Set(float64(leaf.NotAfter.Unix()))
	s.log.Info("certificate loaded",
		"listener", listener, "subject", Subject(leaf), "names", certHosts(leaf), "expires", leaf.NotAfter)
	if err := m.checkOwnCert(time.Now()); err != nil {
		s.log.Error("clients will refuse this listener's certificate", "listener", listener, "error", err)
	}
}

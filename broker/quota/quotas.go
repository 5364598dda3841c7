package quota

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/metadata/access"
	"strandline/metadata/config"
)

// trackedClientsMax bounds the accounts, and the entries kept for disconnected clients.
const trackedClientsMax = 20_000

// LimitAccounts is passed to LimitHit when the table of quota accounts is full, so that new clients must share an
// account.
const LimitAccounts = "quota_accounts"

// Config configures Quotas.
type Config struct {
	Window, MutationWindow config.QuotaWindow
	// Registry and LimitHit may be nil.
	Registry prometheus.Registerer
	LimitHit func(limit string)
}

// Quotas tracks and enforces the client quotas of one broker. It is safe for concurrent use.
type Quotas struct {
	cfg                Config
	rules              atomic.Pointer[rules]
	throttled, seconds [len(configKeys)]prometheus.Counter
	spans              atomic.Int32 // running CPUSpans, each of which locks an OS thread

	mu           sync.Mutex
	accounts     map[accountKey]*account
	open         map[*Client]struct{}
	disconnected map[identity]*usageHistory
	swept        time.Time
}

// rules is one version of the stored quotas.
type rules struct {
	tables   access.Tables
	replaced chan struct{}
}

// New returns Quotas that limit nothing until Update is called.
func New(cfg Config) *Quotas {
	q := &Quotas{
		cfg:          cfg,
		accounts:     map[accountKey]*account{},
		open:         map[*Client]struct{}{},
		disconnected: map[identity]*usageHistory{},
	}
	q.rules.Store(&rules{replaced: make(chan struct{})})
	throttled := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_quota_throttled_total",
		Help: "Requests and connections that exceeded a client quota. `strandline quota top` names the clients.",
	}, []string{"quota"})
	seconds := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_quota_throttle_seconds_total", Help: "Sum of the delays that client quotas imposed.",
	}, []string{"quota"})
	for k, key := range configKeys {
		q.throttled[k], q.seconds[k] = throttled.WithLabelValues(key), seconds.WithLabelValues(key)
	}
	if cfg.Registry != nil {
		cfg.Registry.MustRegister(throttled, seconds)
	}
	return q
}

// Update replaces the stored quotas (Q5). It calls latest under its lock, so concurrent
// calls cannot leave an older version in place.
func (q *Quotas) Update(latest func() access.Tables) {
	q.mu.Lock()
	defer q.mu.Unlock()
	tables := latest()
	if old := q.rules.Load(); old.tables.Quotas != tables.Quotas {
		q.rules.Store(&rules{tables, make(chan struct{})})
		close(old.replaced)
	}
}

// ChargeConnection counts a new connection from an IP address. A positive delay means that the quota is exceeded: the
// caller must wait that long and then close the connection (KIP-612).
func (q *Quotas) ChargeConnection(ip string) (delay time.Duration) {
	if q == nil {
		return 0
	}
	q.withAccount(limitOfAddress(q.rules.Load().tables, ip), time.Now(), func(a *account) {
		if delay = a.delay(connections, 1); delay == 0 {
			a.add(1)
		}
	})
	q.countThrottle(connections, delay)
	return delay
}

func (q *Quotas) countThrottle(k kind, delay time.Duration) {
	if delay > 0 {
		q.throttled[k].Inc()
		q.seconds[k].Add(delay.Seconds())
	}
}

// withAccount runs the callback on a limit's account, if the limit applies.
func (q *Quotas) withAccount(l limit, now time.Time, use func(*account)) {
	if !l.applies {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.accountLocked(l.account, now)
	a.advance(now)
	a.perSecond = l.perSecond
	use(a)
}

// accountLocked finds or opens an account. While the table is full, the new clients of a
// default quota share one account, so inventing client ids gains nothing.
func (q *Quotas) accountLocked(key accountKey, now time.Time) *account {
	if a := q.accounts[key]; a != nil {
		return a
	}
	q.sweepLocked(now)
	if len(q.accounts) >= trackedClientsMax {
		if q.cfg.LimitHit != nil {
			q.cfg.LimitHit(LimitAccounts)
		}
		key.owner = identity{}
		if a := q.accounts[key]; a != nil {
			return a
		}
	}
	a := &account{window: q.cfg.Window}
	if key.kind == mutations {
		a.window = q.cfg.MutationWindow
	}
	q.accounts[key] = a
	return a
}

// sweepLocked drops unused accounts and expired histories, at most once per usageSlotDuration.
func (q *Quotas) sweepLocked(now time.Time) {
	if now.Sub(q.swept) < usageSlotDuration {
		return
	}
	q.swept = now
	maps.DeleteFunc(q.accounts, func(key accountKey, a *account) bool {
		a.advance(now)
		return a.unused(key.kind)
	})
	maps.DeleteFunc(q.disconnected, func(_ identity, h *usageHistory) bool { return h.total(now) == Use{} })
}

package sasl

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/security/audit"
	"strandline/broker/security/membership"
	"strandline/internal/chans"
	"strandline/internal/jaas"
	"strandline/internal/keystore"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

// Config configures a Service. Only Broker is required.
type Config struct {
	Broker   config.Broker
	Logger   *slog.Logger
	Registry prometheus.Registerer
	Audit    *audit.Log
}

// Service checks the logins of all listeners. Its methods may be called from several goroutines.
type Service struct {
	cfg       Config
	listeners map[string]map[string]*mechanism // by listener and mechanism name
	source    atomic.Pointer[func() Users]
	decoys    atomic.Pointer[decoyCache]
	secret    string // seeds the fake credentials of unknown users while the metadata has no seed
	logins    *prometheus.CounterVec
	keyReads  *prometheus.CounterVec

	stop context.CancelFunc
	wg   sync.WaitGroup

	mu      sync.Mutex
	watched map[*watchedConn]struct{}
}

// mechanism is one SASL mechanism as configured on one listener.
type mechanism struct {
	config.SASLMechanism
	name   string
	module jaas.Module
	// providerStore is set if the listener accepts OAUTHBEARER.
	providerStore *keystore.Store
	// start begins an exchange. It is nil if the mechanism only serves the node's own login.
	start func(node bool) exchangeStep
}

// nodeSCRAMUser returns the SCRAM user that this node logs in as, or "".
func (m *mechanism) nodeSCRAMUser() string {
	if m.module.Options["password"] == "" {
		return ""
	}
	return m.module.Options["username"]
}

// identity is the user that a SASL exchange has claimed or proven so far.
type identity struct {
	user    string
	groups  *membership.Groups
	proven  bool
	expires time.Time        // zero: never
	stored  access.Mechanism // not zero: the credential is in the metadata
	// storedKey is that credential's StoredKey. It changes with the password, and with the salt.
	storedKey string
}

func (id identity) principal() string {
	if id.user == "" {
		return ""
	}
	return "User:" + id.user
}

// exchangeStep takes the client's next token. It keeps no reference to the token, and must
// not be called again after an error or a proven identity.
type exchangeStep func(ctx context.Context, token []byte) (reply []byte, id identity, err error)

// Causes of a failed exchange, for the audit log. Clients are not told which applies.
var (
	errMalformed         = errors.New("malformed SASL message")
	errUnknownUser       = errors.New("unknown user")
	errWrongPassword     = errors.New("wrong password")
	errCredentialChanged = errors.New("the credential was deleted or replaced during the login")
	errAuthzIDMismatch   = errors.New("the authorization id is not the user's name")
)

// New reads the JAAS settings. Any error is a configuration error. New does not wait for
// an OAuth provider.
func New(cfg Config) (*Service, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{
		cfg:       cfg,
		stop:      stop,
		secret:    rand.Text(),
		listeners: map[string]map[string]*mechanism{},
		watched:   map[*watchedConn]struct{}{},
	}
	s.registerMetrics()
	for listener, l := range cfg.Broker.SASL.Listeners {
		s.listeners[listener] = map[string]*mechanism{}
		for name, settings := range l.Mechanisms {
			m := &mechanism{SASLMechanism: settings, name: name}
			var err error
			if m.module, err = loginModule(cfg.Broker.SASL.JAASFile, listener, name, settings); err == nil &&
				slices.Contains(l.Enabled, name) {
				err = s.enable(ctx, m)
			}
			if err != nil {
				s.Close()
				return nil, fmt.Errorf("%s on listener %s: %w", name, listener, err)
			}
			s.listeners[listener][name] = m
		}
	}
	return s, nil
}

func (s *Service) enable(ctx context.Context, m *mechanism) (err error) {
	switch m.name {
	case config.Plain:
		m.start, err = plainServer(m)
	case config.OAuthBearer:
		m.start, err = s.oauthServer(ctx, m)
	default:
		m.start = s.scramServer(m)
	}
	return err
}

func (s *Service) registerMetrics() {
	s.logins = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_sasl_logins_total",
		Help: "SASL logins and re-authentications, by mechanism and result (ok or failed).",
	}, []string{"mechanism", "result"})
	s.keyReads = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_sasl_jwks_reads_total",
		Help: "Reads of the OAuth provider's signing keys, by result (ok or failed).",
	}, []string{"result"})
	for _, result := range []string{"ok", "failed"} {
		s.keyReads.WithLabelValues(result)
		for _, name := range config.SASLMechanisms {
			s.logins.WithLabelValues(name, result)
		}
	}
	if s.cfg.Registry != nil {
		s.cfg.Registry.MustRegister(s.logins, s.keyReads)
	}
}

func resultMetricLabel(err error) string {
	if err != nil {
		return "failed"
	}
	return "ok"
}

// Close stops reading signing keys.
func (s *Service) Close() {
	s.stop()
	s.wg.Wait()
}

// delayFailure slows down the guessing of passwords.
func (s *Service) delayFailure(ctx context.Context) {
	chans.Sleep(ctx, s.cfg.Broker.SASL.FailureDelay)
}

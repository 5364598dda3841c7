package source

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/broker/security/clientauth"
	"strandline/metadata/config"
)

// responseTimeout is Kafka's default request.timeout.ms.
const responseTimeout = 30 * time.Second

// ErrNoMirror means that the mirror does not exist, or that the Pool is closed.
var ErrNoMirror = errors.New("the mirror does not exist")

// Settings say where a source is and how to log in. They must not be modified after use.
type Settings struct {
	Bootstrap  []string
	Properties map[string]string // Kafka's client settings
	ClusterID  string            // empty only in the Check of a new mirror
}

func (s Settings) equal(other Settings) bool {
	return s.ClusterID == other.ClusterID && slices.Equal(s.Bootstrap, other.Bootstrap) &&
		maps.Equal(s.Properties, other.Properties)
}

// UsesIAM reports whether the login is that of Amazon MSK's IAM.
func (s Settings) UsesIAM() bool { return clientauth.UsesIAM(s.Properties) }

// Config configures a Pool.
type Config struct {
	// Lookup returns a mirror's current settings.
	Lookup       func(mirror string) (Settings, bool)
	OwnClusterID func() string
	IAM          config.MirrorIAM
	// Dial opens a socket. nil means TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Pool holds a broker's clients, one for each mirror. It is safe for concurrent use.
type Pool struct {
	cfg Config

	mu      sync.Mutex
	clients map[string]*Client // nil after Close
}

// Client sends requests to one source. Only its Pool closes it.
type Client struct {
	*kgo.Client
	// Second has connections of its own, for fetches that would hold up the others.
	Second   *kgo.Client
	settings Settings
	abort    context.CancelFunc
}

// NewPool returns a Pool without clients.
func NewPool(cfg Config) *Pool { return &Pool{cfg: cfg, clients: map[string]*Client{}} }

// Client returns a mirror's client, without connecting. After a change of the settings,
// it closes the old client and returns a new one.
func (p *Pool) Client(mirror string) (*Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	settings, exists := p.cfg.Lookup(mirror)
	if c := p.clients[mirror]; c != nil {
		if exists && c.settings.equal(settings) {
			return c, nil
		}
		p.remove(mirror)
	}
	if !exists || p.clients == nil {
		return nil, ErrNoMirror
	}
	c, err := p.newClient(settings)
	if err == nil {
		p.clients[mirror] = c
	}
	return c, err
}

// WithOwnClient calls use with a client that has connections of its own. A source answers a connection's requests in
// order, so a request that it never answers then holds up nothing else of the mirror.
func (p *Pool) WithOwnClient(mirror string, use func(*kgo.Client) error) error {
	settings, exists := p.cfg.Lookup(mirror)
	if !exists {
		return ErrNoMirror
	}
	c, err := p.newClient(settings)
	if err != nil {
		return err
	}
	defer c.close()
	return use(c.Client)
}

// Prune closes the clients of mirrors that were deleted or changed.
func (p *Pool) Prune() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for mirror, c := range p.clients {
		if settings, exists := p.cfg.Lookup(mirror); !exists || !c.settings.equal(settings) {
			p.remove(mirror)
		}
	}
}

// Close closes all clients, and fails their requests.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for mirror := range p.clients {
		p.remove(mirror)
	}
	p.clients = nil
}

func (p *Pool) remove(mirror string) {
	p.clients[mirror].close()
	delete(p.clients, mirror)
}

func (c *Client) close() {
	c.abort() // so that Close does not wait for a silent source
	c.Close()
	c.Second.Close()
}

func (p *Pool) newClient(settings Settings) (*Client, error) {
	c, err := p.newConnector(settings)
	if err != nil {
		return nil, err
	}
	life, abort := context.WithCancel(context.Background())
	options := []kgo.Opt{
		kgo.SeedBrokers(c.seeds...), kgo.ClientID(clientID), kgo.WithContext(life), kgo.DisableClientMetrics(),
		kgo.BrokerMaxReadBytes(MaxResponseBytes), kgo.RequestTimeoutOverhead(responseTimeout),
		kgo.MetadataMinAge(time.Second),
		// Callers repeat their work anyway, and must learn soon why it fails.
		kgo.RequestRetries(2), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.AlwaysRetryEOF(), // connect has ruled out the wrong settings that kgo would suspect
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			socket, _, err := c.connect(ctx, address)
			if err != nil {
				return nil, clientauth.DialError(address, err)
			}
			return &guardedConn{Conn: socket}, nil
		}),
	}
	if c.auth.Mechanism != nil {
		options = append(options, kgo.SASL(c.auth.Mechanism))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		abort()
		return nil, err
	}
	second, _ := kgo.NewClient(options...) // these options have just proved valid
	return &Client{client, second, settings, abort}, nil
}

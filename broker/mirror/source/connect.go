package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/security/clientauth"
	"strandline/internal/hostdial"
)

const (
	// The zone in clientID makes a Strandline source name the true leaders of bucket topics.
	clientID = "strandline-mirror,zone=none"
	// connectTimeout bounds a connection's dial, TLS handshake and login together.
	connectTimeout = 5 * time.Second
	// probeAttempts is how many times connectTimeout a check waits for a slow name server.
	probeAttempts = 3
	maxBrokers    = 1000
)

var (
	addressPattern   = regexp.MustCompile(`^([\w.-]{1,255}|\[[\w:.%]{2,100}\]):\d{1,5}$`)
	clusterIDPattern = regexp.MustCompile(`^[ -~]{1,255}$`)
)

// connector opens connections to the brokers of one source.
type connector struct {
	auth         clientauth.Config
	seeds        []string
	clusterID    string // "" accepts any other cluster
	ownClusterID string
}

func (p *Pool) newConnector(s Settings) (connector, error) {
	c := connector{clusterID: s.ClusterID, ownClusterID: p.cfg.OwnClusterID()}
	if len(s.Bootstrap) == 0 || len(s.Bootstrap) > maxBrokers {
		return c, fmt.Errorf("--source needs 1 to %d addresses", maxBrokers)
	}
	for _, address := range s.Bootstrap {
		if !strings.Contains(address, ":") {
			address += ":9092"
		}
		if !addressPattern.MatchString(address) { // not quoted, because it may hold a password
			return c, errors.New("--source: want HOST:PORT, or several separated by commas")
		}
		c.seeds = append(c.seeds, address)
	}
	auth, err := clientauth.ParseForMirror(s.Properties, p.cfg.IAM)
	if err != nil {
		return c, fmt.Errorf("--source-config: %w", err)
	}
	c.auth = auth
	c.auth.Dial = p.cfg.Dial
	c.auth.ClientID = clientID
	c.auth.Name = "the mirror"
	c.auth.Flag = "--source-config"
	return c, nil
}

// connect returns a connection to a broker of the source, and that broker's list of brokers.
func (c connector) connect(ctx context.Context, address string) (net.Conn, *kmsg.MetadataResponse, error) {
	if !addressPattern.MatchString(address) { // an empty host would mean this machine
		return nil, nil, fmt.Errorf("%.300q is not a valid address", address)
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	socket, meta, err := c.auth.Connect(ctx, address)
	if err != nil {
		return nil, nil, c.explain(ctx, address, err)
	}
	switch id := *cmp.Or(meta.ClusterID, new(string)); {
	case !clusterIDPattern.MatchString(id):
		err = fmt.Errorf("the broker at %s has no valid cluster id", address)
	case id == c.ownClusterID:
		err = fmt.Errorf("the broker at %s belongs to this cluster, which cannot mirror itself; correct the address",
			address)
	case c.clusterID != "" && id != c.clusterID:
		err = fmt.Errorf("the broker at %s belongs to cluster %s, but the source is cluster %s; correct the address",
			address, id, c.clusterID)
	case len(meta.Brokers) > maxBrokers:
		err = fmt.Errorf("the broker at %s lists more than %d brokers", address, maxBrokers)
	default:
		return socket, meta, nil
	}
	_ = socket.Close()
	return nil, nil, err
}

// explain words a failed connection. The result wraps no timeout, because kgo would take that
// for the end of the request, and try no other broker.
func (c connector) explain(ctx context.Context, address string, err error) error {
	if refused := c.auth.Diagnose(ctx, address, err); refused != nil {
		return refused
	}
	if errors.Is(err, hostdial.ErrSlowLookup) {
		return fmt.Errorf("looking up %s: %w", address, hostdial.ErrSlowLookup)
	}
	hint := fmt.Sprintf(" (is that a %s Kafka listener?)", c.auth.Protocol())
	for op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "dial"; {
		err, hint = op.Err, ""
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		err = call.Err // the name of the system call tells a user nothing
	}
	return fmt.Errorf("no broker answers at %s: %s%s", address, err.Error(), hint)
}

// Cause returns why a request could not connect to the source, without the words that kgo and the dialler put before
// that. It returns any other error unchanged.
func Cause(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return op.Err
	}
	return err
}

// Check logs in at a source's bootstrap addresses and at every broker that the source advertises.
// It returns the source's cluster id, or an error that names the cause and the remedy.
// One working bootstrap address is enough, but all that work must lead to the same cluster.
func (p *Pool) Check(ctx context.Context, s Settings) (clusterID string, _ error) {
	c, err := p.newConnector(s)
	if err != nil {
		return "", err
	}
	var first *kmsg.MetadataResponse
	for _, r := range c.probe(ctx, c.seeds) {
		if r.err != nil {
			if err == nil || errors.As(r.err, new(*clientauth.RefusedError)) { // a refusal says more than silence
				err = r.err
			}
		} else if first = cmp.Or(first, r.meta); *first.ClusterID != *r.meta.ClusterID {
			return "", fmt.Errorf("--source names brokers of two clusters, %s and %s", *first.ClusterID, *r.meta.ClusterID)
		}
	}
	if first == nil {
		return "", err
	}
	c.clusterID = *first.ClusterID
	var advertised []string
	for _, b := range first.Brokers {
		advertised = append(advertised, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	for i, r := range c.probe(ctx, advertised) {
		if r.err != nil {
			return "", fmt.Errorf(
				"the source's broker %d advertises an address that this cluster cannot use (see its advertised.listeners): %w",
				first.Brokers[i].NodeID, r.err)
		}
	}
	return c.clusterID, nil
}

type probeResult struct {
	meta *kmsg.MetadataResponse
	err  error
}

// probe connects to all addresses at once, and closes the connections again.
func (c connector) probe(ctx context.Context, addresses []string) []probeResult {
	results := make([]probeResult, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		probes.Go(func() {
			socket, meta, err := c.connect(ctx, address)
			for try := 1; try < probeAttempts && errors.Is(err, hostdial.ErrSlowLookup); try++ {
				socket, meta, err = c.connect(ctx, address)
			}
			results[i] = probeResult{meta, err}
			if err == nil {
				_ = socket.Close()
			}
		})
	}
	probes.Wait()
	return results
}

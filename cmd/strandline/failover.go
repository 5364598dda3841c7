package main

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// failoverMax is how long a command waits for a cluster to replace a broker.
	failoverMax = 15 * time.Second
	retryPause  = 200 * time.Millisecond
	// firstDialMax is how long one of several brokers may take at first. Each miss
	// adds as much again, up to dialMax, so a slow link works too.
	firstDialMax = 1500 * time.Millisecond
)

// brokerBook remembers across a command's connections which brokers exist and which
// of them have not answered.
type brokerBook struct {
	mu     sync.Mutex
	listed []string
	misses map[string]int
}

func (b *brokerBook) learn(brokers []kmsg.MetadataResponseBroker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, broker := range brokers {
		if address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))); !slices.Contains(b.listed, address) {
			b.listed = append(b.listed, address)
		}
	}
}

// several reports whether the cluster has listed more than one broker.
func (b *brokerBook) several() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.listed) > 1
}

func (b *brokerBook) missed(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.misses == nil {
		b.misses = map[string]int{}
	}
	b.misses[address]++
}

func (b *brokerBook) dialLimit(address string) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return min(time.Duration(1+b.misses[address])*firstDialMax, dialMax)
}

// seeds returns the given addresses and those of a cluster, the most reliable first.
func (b *brokerBook) seeds(given []string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	seeds := slices.Clone(given)
	for _, address := range b.listed {
		if len(b.listed) > 1 && !slices.Contains(seeds, address) {
			seeds = append(seeds, address)
		}
	}
	slices.SortStableFunc(seeds, func(x, y string) int { return b.misses[x] - b.misses[y] })
	return seeds
}

// failingOver reports whether err may pass once another broker has taken over.
func (c *clientFlags) failingOver(err error) bool {
	if err == nil || !c.brokers.several() || errors.As(err, new(*serverError)) {
		return false
	}
	err = ofOneBroker(err)
	// The client library does not export its error for a broker that has left the list.
	return connectionLost(err) || strings.HasSuffix(err.Error(), "unknown broker") || slices.ContainsFunc([]error{
		kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.OffsetNotAvailable, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch,
		kerr.NotController, kerr.BrokerNotAvailable, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator,
	}, func(passing error) bool { return errors.Is(err, passing) })
}

func connectionLost(err error) bool {
	return errors.As(err, new(*net.OpError)) || errors.As(err, new(*kgo.ErrFirstReadEOF)) || kgo.IsRetryableBrokerErr(err)
}

// withConn runs do within --timeout. During a failover it runs do again, with a new
// client that has no stale leaders or coordinators.
func (c *clientFlags) withConn(ctx context.Context, do func(context.Context, *connection) error) error {
	defer c.noteIfSlow("an answer from " + c.bootstrap)()
	for began := time.Now(); ; {
		err := c.attempt(ctx, began.Add(c.timeout), do)
		if !c.failingOver(err) || time.Since(began)+retryPause > min(c.timeout, failoverMax) || !pause(ctx, retryPause) {
			return err
		}
	}
}

// pause waits for d, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

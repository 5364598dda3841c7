package location

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strandline/internal/peer"
)

// claimPollCacheTTL is how long the result of asking the other brokers whether they hold their claims is cached.
const claimPollCacheTTL = time.Second

// claimTally sums up what the other brokers said about their claims to the store.
type claimTally struct {
	at            time.Time
	held, notHeld int
	awaiting      int  // those of notHeld that are in the ordinary wait for their claims
	lowerHolds    bool // an unfenced broker with a lower id holds its claim
}

func (c *Checker) pollClaims(ctx context.Context) claimTally {
	c.mu.Lock()
	sum := c.claims
	c.mu.Unlock()
	if time.Since(sum.at) < claimPollCacheTTL {
		return sum
	}
	sum = claimTally{}
	self := c.cfg.Mesh.Self().Node
	peer.AskAll(slices.All(c.cfg.Others()), func(_ int, b Broker) {
		d, err := c.fetchStoreInfo(ctx, b.Endpoint)
		c.mu.Lock()
		defer c.mu.Unlock()
		if d.Holds {
			sum.held++
			sum.lowerHolds = sum.lowerHolds || (b.Unfenced && b.Node < self)
		} else if err == nil {
			sum.notHeld++
			if d.AwaitsClaim {
				sum.awaiting++
			}
		}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	sum.at = time.Now()
	if ctx.Err() == nil {
		c.claims = sum
	}
	return sum
}

// MayDelete returns an error if the state of the other brokers forbids deleting objects and writing manifests: a
// broker uses a different store, or most running brokers do not hold their claims (S4).
func (c *Checker) MayDelete(ctx context.Context) error {
	if different := c.tallyComparisons(isUnfenced).different; different != nil && c.cfg.InUse() {
		return different
	}
	if sum := c.pollClaims(ctx); sum.notHeld > sum.held {
		kind := ErrClaimUncertain
		if sum.notHeld-sum.awaiting <= sum.held+sum.awaiting { // the waits alone will make the majority
			kind = ErrAwaitsClaim
		}
		return fmt.Errorf("%w: %d of %d running brokers do not hold their claims, and their logs say why",
			kind, sum.notHeld, sum.notHeld+sum.held+1)
	}
	return ctx.Err()
}

// IsResponsibleForSweeps reports whether this broker sweeps deleted topics and scrubs.
// That is the job of the unfenced broker with the lowest id that holds its claim.
func (c *Checker) IsResponsibleForSweeps() bool {
	// The lowest broker's answer usually settles it, so that not every broker asks every other.
	others := c.cfg.Others()
	if i := slices.IndexFunc(others, func(b Broker) bool { return b.Unfenced }); i >= 0 &&
		others[i].Node < c.cfg.Mesh.Self().Node {
		if d, _ := c.fetchStoreInfo(c.ctx, others[i].Endpoint); d.Holds {
			return false
		}
	}
	return !c.pollClaims(c.ctx).lowerHolds
}

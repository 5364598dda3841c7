package location

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"strandline/internal/chans"
	"strandline/internal/hold"
	"strandline/internal/peer"
)

const (
	// startCheckTimeout bounds how long a hanging store or broker delays a start.
	startCheckTimeout = 2 * time.Second
	// mayTierTimeout bounds how long a request to tier the cluster's first topic waits for the brokers to compare their
	// stores.
	mayTierTimeout = 3 * time.Second
)

// comparisonTally sums up the store comparisons with a set of brokers.
type comparisonTally struct {
	brokers, shared int
	pending         bool // a broker was not compared since it registered
	different       error
	concluded       bool  // some store differs beyond doubt (S9)
	unproved        error // a comparison without a result; ignores brokers with this broker's bucket address
}

func (t comparisonTally) inDoubt() bool { return t.different != nil && !t.concluded }

// tallyComparisons sums up the store comparisons with the brokers that include selects.
func (c *Checker) tallyComparisons(include func(Broker, storeComparison) bool) (t comparisonTally) {
	others := c.cfg.Others()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range others {
		f, known := c.comparisons[b.Node]
		if !known {
			f.err = ErrSharingUnproved
		}
		if !include(b, f.storeComparison) {
			continue
		}
		t.brokers++
		t.pending = t.pending || !known || f.broker.Epoch != b.Epoch
		switch {
		case f.err == nil:
			t.shared++
		case f.different():
			t.different = cmp.Or(t.different, f.err)
			t.concluded = t.concluded || !f.doubt.lasts()
		case c.cfg.Private || f.Store != c.cfg.Store.Location():
			t.unproved = cmp.Or(t.unproved, f.err)
		}
	}
	return t
}

func anyBroker(Broker, storeComparison) bool             { return true }
func isUnfenced(b Broker, _ storeComparison) bool        { return b.Unfenced }
func passedStartChecks(_ Broker, v storeComparison) bool { return v.Admitted }

func tieredClusterError(err error) error {
	return fmt.Errorf("the cluster has tiered topics, but %w", err)
}

// CheckJoin returns nil if a new broker's object store allows it to join the cluster (S1). After
// ErrSharingUnproved the broker should retry. An unreachable bucket does not prevent a join.
func (c *Checker) CheckJoin(ctx context.Context, joiner peer.Endpoint) error {
	if !c.cfg.InUse() {
		return nil
	}
	if c.claim.Load() == nil {
		return fmt.Errorf("%w: the controller is still checking its own store", ErrSharingUnproved)
	}
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	v := c.compareStoreWithPeer(ctx, joiner)
	if v.doubt.lasts() {
		return tieredClusterError(errInDoubt)
	}
	// A store that does not answer is not taken for another one (S5). But a private store needs a proof, because the same
	// address can name another store on each machine.
	if v.different() || (v.err != nil && c.cfg.Private) {
		return tieredClusterError(v.err)
	}
	return nil
}

// CheckStart returns an error if this broker must not start because the running brokers use a different store (S1).
// proved is true if a running broker is confirmed to share the store. Call it before Start.
func (c *Checker) CheckStart(ctx context.Context) (proved bool, err error) {
	if len(c.cfg.Others()) == 0 || !c.cfg.InUse() {
		return false, nil
	}
	t := c.compareWithRunningBrokers(ctx)
	for round := 0; t.shared == 0 && t.inDoubt(); round++ {
		if round == 0 {
			c.cfg.Logger.Warn("the start waits while the comparison of object stores is repeated", "cause", t.different)
		}
		if !chans.Sleep(ctx, compareBackoffMin) {
			return false, ctx.Err()
		}
		t = c.compareWithRunningBrokers(ctx)
	}
	if t.shared == 0 && t.different != nil {
		return false, tieredClusterError(t.different)
	}
	return t.shared > 0, nil
}

func (c *Checker) compareWithRunningBrokers(ctx context.Context) comparisonTally {
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	c.runDueStoreComparisons(ctx)
	return c.tallyComparisons(passedStartChecks)
}

// Problem returns an error if tiering is disabled or stopped because the brokers use different stores.
func (c *Checker) Problem() error {
	different := c.tallyComparisons(anyBroker).different
	if different == nil {
		return nil
	}
	if !c.cfg.InUse() {
		return fmt.Errorf("the tier is off because %w", different)
	}
	if different = c.tallyComparisons(isUnfenced).different; different != nil {
		return fmt.Errorf("uploads and deletions in the tier have stopped because %w", different)
	}
	return nil
}

// MayTier returns an error if no topic may become tiered, because the brokers may not share one store (S2). It waits
// up to mayTierTimeout for store comparisons in progress.
func (c *Checker) MayTier(ctx context.Context) error {
	if c.cfg.InUse() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mayTierTimeout)
	defer cancel()
	for {
		c.mu.Lock()
		changed := c.changed
		c.mu.Unlock()
		t := c.tallyComparisons(anyBroker)
		err, open := t.different, t.pending
		if t.inDoubt() {
			err, open = errInDoubt, true
		}
		// A private store may exist on this machine alone, where no other broker could read the uploads. So one other
		// broker must have proved that it shares the store (S2), unless there is none and none is expected.
		unproved := c.cfg.Private && t.shared == 0
		if err == nil && unproved && (t.brokers > 0 || c.cfg.Forming()) {
			err, open = fmt.Errorf("%w. %s", cmp.Or(t.unproved, ErrSharingUnproved), sharedStoreRemedy), true
		}
		if !open {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return err
		}
	}
}

// MayUpload returns a hold if an unfenced broker uses a different store, or if sharing the store is still unproved
// (S3).
func (c *Checker) MayUpload() *hold.Hold {
	switch t := c.tallyComparisons(isUnfenced); {
	case t.different != nil:
		return &hold.Hold{
			Code:   hold.StoresDiffer,
			Pauses: []hold.Work{hold.Uploads},
			Reason: ErrDifferentStores.Error(),
			Remedy: "give every broker the same store; `strandline tier status` shows which ones differ",
			Cause:  t.different,
		}
	case t.shared == 0 && t.unproved != nil:
		return &hold.Hold{
			Code:   "stores-are-not-compared",
			Pauses: []hold.Work{hold.Uploads},
			Reason: t.unproved.Error(),
			Remedy: "the brokers repeat the test; if this lasts, check the store and the links between them",
			Cause:  t.unproved,
		}
	}
	return nil
}

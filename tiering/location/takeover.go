package location

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// ErrInUse refuses a takeover, because a broker of another cluster renews its claim.
var ErrInUse = errors.New("another cluster still uses the object store")

// Claims holds, for each broker id, the highest claim that another cluster wrote.
type Claims map[int32]foreignClaim

type foreignClaim struct {
	Claim
	// fenced is set if this cluster has written a higher claim.
	fenced bool
}

// longestRenewalInterval returns the longest time between renewals, or 0 if all claims are released.
func (cl Claims) longestRenewalInterval() (longest time.Duration) {
	for _, c := range cl {
		if !c.Released {
			longest = max(longest, cmp.Or(time.Duration(c.IntervalMs)*time.Millisecond, LeaseIntervalMax))
		}
	}
	return min(longest, LeaseIntervalMax)
}

// TakeoverWait is how long the claims must stay unchanged before a takeover.
func (cl Claims) TakeoverWait() time.Duration {
	return takeoverWaitIntervals * cl.longestRenewalInterval()
}

// ForeignClaims reads the claims of other clusters.
func (o *Ownership) ForeignClaims(ctx context.Context) (Claims, error) {
	folders := map[string][]string{}
	for info, err := range o.cfg.Store.List(ctx, OwnerPrefix(o.cfg.Store.Location())+"broker-", "") {
		if err != nil {
			return nil, err
		}
		if name := path.Base(info.Key); len(name) == 20 && strings.Trim(name, "0123456789") == "" {
			folders[path.Dir(info.Key)] = append(folders[path.Dir(info.Key)], info.Key)
		}
	}
	all := Claims{}
	for _, keys := range folders {
		for i, key := range slices.Backward(keys) {
			c, err := o.readClaim(ctx, key)
			if errors.Is(err, manifest.ErrCorrupt) {
				return nil, fmt.Errorf(
					"the claim %s is damaged; make sure that its broker is stopped for good, and delete the object", key)
			} else if err != nil {
				return nil, err
			}
			if c.ClusterID != o.cfg.ClusterID {
				all[c.Broker] = foreignClaim{c, i < len(keys)-1}
				break
			}
		}
	}
	return all, nil
}

// AwaitClaimsExpired waits until the claims of other clusters are released or have stayed unchanged for TakeoverWait.
// It only reads the store, and calls onPoll with the remaining time after each poll.
func (o *Ownership) AwaitClaimsExpired(ctx context.Context, onPoll func(left time.Duration)) (Claims, error) {
	var seen Claims
	changes, since := map[int32]int{}, time.Now()
	for {
		began := time.Now()
		now, err := o.ForeignClaims(ctx)
		if err != nil {
			return nil, err
		}
		for id, c := range now {
			if c.Claim == seen[id].Claim {
				continue
			}
			since = time.Now()
			if seen != nil && !c.Released {
				changes[id]++
			}
			if changes[id] >= renewalsProvingLiveness {
				return nil, fmt.Errorf(
					"%w: broker %d of cluster %s renews its claim to %s. Stop every broker of that cluster, or recover from a copy that `strandline tier move` makes",
					ErrInUse,
					id,
					c.ClusterID,
					o.cfg.Store.Location(),
				)
			}
		}
		seen = now
		// Silence counts from the end of the read that showed a change to the start of this read. A claim may be renewed
		// while a slow read is under way, so that time must not count (O3).
		if seen.TakeoverWait() == 0 || began.Sub(since) > seen.TakeoverWait() {
			return seen, nil
		}
		onPoll(max(0, seen.TakeoverWait()-time.Since(since)))
		if !chans.Sleep(ctx, min(seen.longestRenewalInterval()/2, time.Second/2)) {
			return nil, context.Cause(ctx)
		}
	}
}

// TakeOver transfers the location from previousOwner to this cluster (O3). expiredClaims is the result of
// AwaitClaimsExpired. Those claims are superseded before the new owner object is written, because this cluster's
// brokers start reading the claims as soon as they see that object.
func (o *Ownership) TakeOver(ctx context.Context, previousOwner Owner, expiredClaims Claims) error {
	for id, c := range expiredClaims {
		if c.fenced {
			continue
		}
		fence := Claim{Broker: id, Number: c.Number + 1, Incarnation: cluster.NewUUID().String(), Released: true}
		if err := o.writeClaim(ctx, &fence, true); err != nil && !errors.Is(err, objstore.ErrExists) {
			return err
		}
	}
	// Read the claims again after superseding them. A broker that renewed between the wait and that write has a valid
	// lease, and may be deleting. One that renews later finds the higher claim and stops.
	now, err := o.ForeignClaims(ctx)
	if err != nil {
		return err
	}
	for id, c := range now {
		if c.Claim != expiredClaims[id].Claim {
			return fmt.Errorf(
				"%w: broker %d of cluster %s has just woken up. Stop every broker of that cluster, and try again",
				ErrInUse, id, c.ClusterID)
		}
	}
	err = o.PutOwner(ctx, Owner{LocationID: previousOwner.LocationID, Generation: previousOwner.Generation + 1})
	if err != nil && !errors.Is(err, objstore.ErrExists) {
		return err
	}
	_, err = o.checkOwner(ctx)
	return err
}

// lapsed reports whether a held lease has run out, as in a process that was suspended.
// Another cluster may have taken the location over in that time.
func (l *lease) lapsed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state == leaseHeld && l.age(time.Now()) >= l.takeoverWait()
}

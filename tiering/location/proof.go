package location

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/objstore"
)

const (
	methodDescribe = "tier.describe"
	methodRead     = "tier.read-proof"

	describeMax = time.Second
	compareMax  = 10 * time.Second
	cleanUpMax  = time.Second
	// proofTries is how many test objects in a row a broker must miss, so that one wrong
	// answer of a store decides nothing.
	proofTries = 3
)

// Outcomes of a comparison.
var (
	ErrDifferent = errors.New("the brokers do not share one object store")
	ErrUnproved  = errors.New("the brokers have not proved yet that they share one object store")
)

const remedy = "Set remote.store.url on every node to one bucket, or to one folder that all of them mount. " +
	"`strandline tier move` copies an existing tier there"

// brokerStoreInfo is what a broker says about itself without asking its store.
type description struct {
	Store objstore.Location `json:"store"`
	// Admitted says that the broker has passed the checks of its start.
	Admitted bool `json:"admitted"`
	// Holds says that the broker holds its claim to the store.
	Holds bool `json:"holds"`
}

// storeComparison is the outcome of comparing stores with one broker.
type comparison struct {
	description
	err error // nil: the store is shared
}

func (v comparison) different() bool { return errors.Is(v.err, ErrDifferent) }

func (c *Checker) proofKey(token cluster.UUID) string {
	return OwnerPrefix(c.cfg.Store.Location()) + "proof-" + token.String()
}

func (c *Checker) serve() {
	const scope = peer.Controller | peer.InterBroker
	peer.Handle(c.cfg.Mesh, methodDescribe, scope, func(context.Context, peer.Identity, struct{}) (description, error) {
		holds := c.holds.Load()
		return description{Store: c.cfg.Store.Location(), Admitted: holds != nil, Holds: holds != nil && (*holds)()}, nil
	})
	peer.Handle(c.cfg.Mesh, methodRead, scope, func(ctx context.Context, _ peer.Identity, token cluster.UUID) (bool, error) {
		_, err := objstore.ReadAll(ctx, c.cfg.Store, c.proofKey(token), 1<<10)
		if errors.Is(err, objstore.ErrNotFound) {
			return false, nil
		}
		return err == nil, err
	})
}

func (c *Checker) describe(ctx context.Context, to peer.Endpoint) (description, error) {
	ctx, cancel := context.WithTimeout(ctx, describeMax)
	defer cancel()
	return peer.Call[description](ctx, c.cfg.Mesh, to, methodDescribe, struct{}{})
}

// mayBeSameStore reports whether two addresses can name one store. A folder can have
// several paths, and a bucket several endpoints.
func mayBeOne(a, b objstore.Location) bool {
	return a.Scheme == b.Scheme && (a.Scheme != objstore.SchemeS3 || a.Bucket == b.Bucket && a.Prefix == b.Prefix)
}

// compare finds out whether another broker reads what this one writes.
func (c *Checker) compare(ctx context.Context, to peer.Endpoint) comparison {
	ctx, cancel := context.WithTimeout(ctx, compareMax)
	defer cancel()
	here, seen := c.cfg.Store.Location(), false
	d, err := c.describe(ctx, to)
	for try := 0; try < proofTries && err == nil && !seen && mayBeOne(here, d.Store); try++ {
		seen, err = c.showToken(ctx, to)
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%w: comparing with node %d: %w", ErrUnproved, to.Node, err)
	case !seen:
		err = fmt.Errorf("%w: what node %d writes to its %s, node %d does not find in its %s. %s",
			ErrDifferent, c.cfg.Mesh.Self().Node, here, to.Node, d.Store, remedy)
	}
	return comparison{d, err}
}

func (c *Checker) showToken(ctx context.Context, to peer.Endpoint) (seen bool, err error) {
	token := cluster.NewUUID()
	key := c.proofKey(token)
	if _, err := c.cfg.Store.Put(ctx, key, objstore.NewBytesBody(token[:]), objstore.PutOptions{}); err != nil {
		return false, err
	}
	seen, err = peer.Call[bool](ctx, c.cfg.Mesh, to, methodRead, token)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpMax)
	defer cancel()
	if err := c.cfg.Store.Delete(ctx, key); err != nil {
		c.cfg.Logger.Debug("a proof object stays in the store", "key", key, "error", err)
	}
	return seen, err
}

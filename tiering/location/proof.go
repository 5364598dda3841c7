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
	methodDescribe       = "tier.describe"
	methodReadTestObject = "tier.read-proof"

	describeTimeout = time.Second
	compareTimeout  = 10 * time.Second
	cleanUpTimeout  = time.Second
	// sharingTestAttempts is how many test objects in a row another broker must fail to find before its store counts
	// as different. This tolerates a spurious "not found" from the store.
	sharingTestAttempts = 3
)

// Outcomes of a comparison.
var (
	ErrDifferentStores = errors.New("the brokers do not share one object store")
	ErrSharingUnproved = errors.New("the brokers have not proved yet that they share one object store")
)

const sharedStoreRemedy = "Set remote.store.url on every node to one bucket, or to one folder that all of them mount. " +
	"`strandline tier move` copies an existing tier there"

// brokerStoreInfo is a broker's reply to methodDescribe: its store's address and the state of its claim.
type brokerStoreInfo struct {
	Store objstore.Location `json:"store"`
	// Admitted is set once the broker has passed its startup checks of the store.
	Admitted bool `json:"admitted"`
	// Holds says that the broker holds its claim to the store.
	Holds bool `json:"holds"`
	// AwaitsClaim says that it is in the ordinary wait for its claim.
	AwaitsClaim bool `json:"awaitsClaim,omitempty"`
	// Attached says that the store is another cluster's. SourceID is then its location id, or "" while that is unknown.
	Attached bool   `json:"attached,omitempty"`
	SourceID string `json:"sourceId,omitempty"`
}

// storeComparison is the outcome of comparing stores with one broker.
type storeComparison struct {
	brokerStoreInfo
	err   error // nil: the store is shared
	doubt doubt // about a verdict that the stores differ
}

func (s storeComparison) different() bool { return errors.Is(s.err, ErrDifferentStores) }

func (c *Checker) sharingTestObjectKey(token cluster.UUID) string {
	return OwnerPrefix(c.cfg.Store.Location()) + "proof-" + token.String()
}

func (c *Checker) registerHandlers() {
	const scope = peer.Controller | peer.InterBroker
	peer.Handle(c.cfg.Mesh, methodDescribe, scope,
		func(ctx context.Context, _ peer.Identity, _ struct{}) (brokerStoreInfo, error) {
			checkClaim := c.claim.Load()
			withheld := ErrAwaitsClaim // the broker is still starting
			if checkClaim != nil {
				withheld = (*checkClaim)()
			}
			info := brokerStoreInfo{
				Store:       c.cfg.Store.Location(),
				Admitted:    checkClaim != nil,
				Holds:       withheld == nil,
				AwaitsClaim: errors.Is(withheld, ErrAwaitsClaim),
				Attached:    c.cfg.Attached,
			}
			if info.Attached {
				ctx, cancel := context.WithTimeout(ctx, describeTimeout/2)
				defer cancel()
				info.SourceID, _ = c.sourceLocationID(ctx) // without it, the caller asks again
			}
			return info, nil
		})
	peer.Handle(c.cfg.Mesh, methodReadTestObject, scope,
		func(ctx context.Context, _ peer.Identity, token cluster.UUID) (bool, error) {
			return c.findsTestObject(ctx, c.sharingTestObjectKey(token))
		})
	peer.Handle(c.cfg.Mesh, methodFindObjects, scope,
		func(ctx context.Context, _ peer.Identity, s search) (searchResult, error) {
			return c.searchOwnStore(ctx, s)
		})
}

// findsTestObject reports whether this broker's store has the key. A bucket may list a new object that it does not
// serve yet, and the key is random, so that proves as much.
func (c *Checker) findsTestObject(ctx context.Context, key string) (bool, error) {
	_, err := objstore.ReadAll(ctx, c.cfg.Store, key, 1<<10)
	if !errors.Is(err, objstore.ErrNotFound) {
		return err == nil, err
	}
	if !c.cfg.Store.Location().IsBucket() {
		return false, nil
	}
	for info, err := range c.cfg.Store.List(ctx, key, "") {
		if err == nil && info.Key == key {
			return true, nil
		}
	}
	return false, nil
}

func (c *Checker) fetchStoreInfo(ctx context.Context, to peer.Endpoint) (brokerStoreInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	return peer.Call[brokerStoreInfo](ctx, c.cfg.Mesh, to, methodDescribe, struct{}{})
}

// mayBeSameStore reports whether two addresses can name one store. A folder can have
// several paths, and a bucket several endpoints.
func mayBeSameStore(a, b objstore.Location) bool {
	return a.Scheme == b.Scheme && (!a.IsBucket() || (a.Bucket == b.Bucket && a.Prefix == b.Prefix))
}

// compareStoreWithPeer tests whether another broker shares this broker's store, by writing a test object and asking
// that broker to read it.
func (c *Checker) compareStoreWithPeer(ctx context.Context, to peer.Endpoint) storeComparison {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	here, seen := c.cfg.Store.Location(), false
	d, err := c.fetchStoreInfo(ctx, to)
	if err == nil && (d.Attached || c.cfg.Attached) {
		return storeComparison{brokerStoreInfo: d, err: c.compareAttachedStores(ctx, to.Node, d)}
	}
	for try := 0; try < sharingTestAttempts && err == nil && !seen && mayBeSameStore(here, d.Store); try++ {
		seen, err = c.peerSeesTestObject(ctx, to)
	}
	if err != nil {
		err = fmt.Errorf("%w: comparing with node %d: %w", ErrSharingUnproved, to.Node, err)
		return storeComparison{brokerStoreInfo: d, err: err}
	}
	if !seen {
		err = fmt.Errorf("%w: what node %d writes to its %s, node %d does not find in its %s. %s",
			ErrDifferentStores, c.cfg.Mesh.Self().Node, here, to.Node, d.Store, sharedStoreRemedy)
	}
	return storeComparison{brokerStoreInfo: d, err: err, doubt: c.recordProof(to.Node, d.Store, seen)}
}

func (c *Checker) peerSeesTestObject(ctx context.Context, to peer.Endpoint) (seen bool, err error) {
	err = c.withTestObject(ctx, func(token cluster.UUID, _ Object) (err error) {
		seen, err = peer.Call[bool](ctx, c.cfg.Mesh, to, methodReadTestObject, token)
		return err
	})
	return seen, err
}

// withTestObject writes an object under a new random key, calls use, and deletes the object.
func (c *Checker) withTestObject(ctx context.Context, use func(token cluster.UUID, test Object) error) error {
	token := cluster.NewUUID()
	key := c.sharingTestObjectKey(token)
	if _, err := c.cfg.Store.Put(ctx, key, objstore.NewBytesBody(token[:]), objstore.PutOptions{}); err != nil {
		return err
	}
	err := use(token, Object{Key: key, Bytes: int64(len(token))})
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
	defer cancel()
	if err := c.cfg.Store.Delete(ctx, key); err != nil {
		c.cfg.Logger.Debug("a proof object stays in the store", "key", key, "error", err)
	}
	return err
}

package location

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strandline/internal/disk"
	"strandline/metadata/config"
	"strandline/tiering/objstore"
)

// RefusedError says why a node must not start with its store, and names the remedy.
type RefusedError struct{ error }

func (e *RefusedError) Unwrap() error { return e.error }

const (
	// ownerReadTimeout bounds the wait for a store's owner object, where the node can go on without it.
	ownerReadTimeout = 5 * time.Second
	// movedOwnerReadTimeout applies where the start fails without it. A silent name server alone takes 5 s.
	movedOwnerReadTimeout = 15 * time.Second
)

// Verify checks the store at startup. It fails if the store lacks the live remote segments or is not shared by the
// running brokers. A standalone broker contacts the store only if the store's address has changed.
func (g *Gate) Verify(ctx context.Context) error {
	proved, err := g.CheckStart(ctx)
	if err != nil {
		return &RefusedError{err}
	}
	here := g.cfg.Store.Location()
	if here.Scheme == objstore.SchemeMem || g.cfg.Broker.Store.Attached {
		return nil // a store in memory is new at every start, and CheckAttachment has checked an attached one
	}
	live := g.liveSegmentCountsByLocation()
	before, err := g.cfg.Files.readStoreRecord()
	if err != nil {
		return err
	}
	switch {
	case len(live) == 0 || proved:
	case before != here && before != (objstore.Location{}):
		err = g.compareStores(ctx, before, here, live)
	// A member of a cluster checks the owner if it has no address on record. It checks a folder at every start, because
	// the same path may now lead to an unmounted disk (O7).
	case g.cfg.Metadata().Image().Clustered() && g.InUse() && (before != here || here.Scheme == objstore.SchemeFile):
		err = g.checkOwner(ctx, live)
	}
	if errors.Is(err, errStoreUnreachable) {
		const message = "the store under the new remote.store.endpoint does not answer; whether it holds the remote segments is not known yet"
		g.cfg.Logger.Warn(message, "err", err)
		return nil
	} else if err != nil {
		return &RefusedError{err}
	}
	if before == here {
		return nil
	}
	// Record the new address only after the checks have passed. The next start would otherwise see no change of address,
	// and skip the comparison that this one failed or could not make.
	data, err := json.Marshal(here)
	if err != nil {
		return err
	}
	return disk.WriteFileAtomic(g.cfg.Files.Ballast, g.cfg.Files.path(storeAddressFileName), data)
}

// liveSegmentCountsByLocation counts the live remote segments by location id.
func (g *Gate) liveSegmentCountsByLocation() map[string]int64 {
	live := map[string]int64{}
	for tp := range g.cfg.Metadata().Catalog().Partitions() {
		if sum, ok := g.cfg.Metadata().Catalog().Summary(tp); ok && sum.LiveCount > 0 {
			live[sum.Location] += sum.LiveCount
		}
	}
	return live
}

// expectedLocation is the location that the catalog's live segments are in.
func (g *Gate) expectedLocation() string {
	if g.cfg.Metadata().Image().Clustered() && !g.InUse() {
		return "" // the segments of deleted topics may be in another broker's directory
	}
	best, most := "", int64(0)
	for location, count := range g.liveSegmentCountsByLocation() {
		if count > most {
			best, most = location, count
		}
	}
	return best
}

var errStoreUnreachable = errors.New("the store does not answer")

// compareStores fails unless the configured store (here) is the previous store (before) or a complete copy.
func (g *Gate) compareStores(
	ctx context.Context, before, here objstore.Location, segmentsByLocation map[string]int64,
) error {
	segments := int64(0)
	for _, count := range segmentsByLocation {
		segments += count
	}
	key, remedy := "remote.store.url", fmt.Sprintf("set it to %s again", storeURL(before))
	renamed := before
	renamed.Endpoint = here.Endpoint
	limit := movedOwnerReadTimeout
	if renamed == here {
		limit = ownerReadTimeout
		key, remedy = "remote.store.endpoint", fmt.Sprintf("set it to the address of %s again", before)
	}
	owner, found, err := g.ownership.PeekOwner(ctx, limit)
	if _, known := segmentsByLocation[owner.LocationID]; err == nil && found && known {
		return g.checkMovedStoreIsComplete(ctx, before, remedy)
	}
	switch {
	case err != nil && renamed == here:
		return fmt.Errorf("%w: %w", errStoreUnreachable, err)
	case err != nil:
		remedy = fmt.Sprintf("the new store cannot be checked for a copy (%v); make it available, or %s", err, remedy)
	case !found:
		remedy = fmt.Sprintf("the new store has no copy of them, or an incomplete one without %s; copy them with %s, or %s",
			OwnerPrefix(here), moveCommand(before, here), remedy)
	}
	configured := here.String()
	if !g.cfg.Broker.Store.Explicit {
		configured = "not set, which means " + configured
	}
	return fmt.Errorf(
		"%s is %s, but %d live remote segments are in %s (location %s): %s, or give a new node log.dirs, metadata.log.dir and remote.cache.dir of its own; or, if those records may be lost, delete their topics first",
		key,
		configured,
		segments,
		before,
		strings.Join(slices.Sorted(maps.Keys(segmentsByLocation)), ", "),
		remedy,
	)
}

// checkMovedStoreIsComplete accepts a store with the right owner object if it has every live segment.
func (g *Gate) checkMovedStoreIsComplete(ctx context.Context, before objstore.Location, revertHint string) error {
	here := g.cfg.Store.Location()
	switch err := checkStoreHasLiveSegments(ctx, g.cfg.Store, g.cfg.Metadata().Catalog()); {
	case err == nil:
		g.cfg.Logger.Info("the tier has moved; the new store has every live remote segment", "from", before, "to", here)
	case !errors.Is(err, errIncompleteCopy):
		return fmt.Errorf(
			"remote.store.url is %s, and the copy there cannot be checked: %w; start again when the store works, or %s",
			here, err, revertHint)
	case g.cfg.Files.AcceptsLoss():
		g.cfg.Logger.Error("the tier has moved without some segments; reads of them fail",
			"from", before, "to", here, "err", err)
	default:
		return g.cfg.Files.WithAcceptLossHint(fmt.Errorf("remote.store.url is %s, but %w. Finish the copy with %s, or %s",
			here, err, moveCommand(before, here), revertHint))
	}
	return nil
}

func moveCommand(from, to objstore.Location) string {
	return fmt.Sprintf("`strandline tier move %s %s` (add this server's --config and --set flags)",
		storeURL(from), storeURL(to))
}

func storeURL(l objstore.Location) string {
	if l.Scheme == objstore.SchemeFile {
		return config.FileURL(l.Bucket)
	}
	l.Endpoint = ""
	return l.String()
}

// checkOwner fails if the store's owner object does not name the location of the live segments. Without this check, a
// misconfigured broker that starts first would force the other brokers to match its wrong store.
func (g *Gate) checkOwner(ctx context.Context, segmentsByLocation map[string]int64) error {
	owner, found, err := g.ownership.PeekOwner(ctx, time.Second)
	if err != nil {
		return fmt.Errorf("%w: %w", errStoreUnreachable, err)
	}
	if _, known := segmentsByLocation[owner.LocationID]; known || g.acceptsLoss {
		return nil
	}
	remedy := "give this node the store of the others, or copy the tier to a shared store with `strandline tier move`"
	if !found && g.holdIfEmpty() != nil {
		remedy = "mount the shared folder, " + remedy
	}
	return fmt.Errorf("remote.store.url is %s, which does not hold the cluster's remote segments: %s; %s",
		g.cfg.Store.Location(), remedy, g.cfg.Files.giveUpStoreText())
}

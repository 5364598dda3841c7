package serve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"strandline/metadata/config"
	"strandline/metadata/disk"
	"strandline/tiering/manifest"
	"strandline/tiering/move"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
)

// storeRecord, in metadata.log.dir, says which store the live remote segments of
// this node's catalog are in. The catalog has the location's id, which only the
// store itself can match with an address.
const storeRecord = "remote-store.json"

// DriverConfig translates the remote.store keys for the drivers. fs and logger may be nil.
func DriverConfig(s config.Store, fs disk.FS, logger *slog.Logger) drivers.Config {
	return drivers.Config{
		URL: s.URL, Driver: s.Driver, Endpoint: s.Endpoint, Region: s.Region, PathStyle: s.PathStyle, AccessKeyID: s.AccessKeyID,
		SecretAccessKey: s.SecretAccessKey, Checksum: s.Checksum, StorageClass: s.StorageClass, PartBytes: s.PartBytes,
		RequestTimeout: s.RequestTimeout, FS: fs, Logger: logger,
	}
}

// storeLookMax bounds how long a start waits for a store under a new address to
// say whether it is the one before.
const storeLookMax = 5 * time.Second

// checkStore refuses a store that lacks the live remote segments, or that the
// running brokers do not share. A lone broker asks the store only if its address
// differs from the recorded one.
func (n *Node) checkStore(ctx context.Context) error {
	proved, err := n.sharing.Admit(ctx)
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	here := n.store.Location()
	if here.Scheme == objstore.SchemeMem {
		return nil // no store in memory is ever the one before
	}
	live := n.liveLocations()
	name := path.Join(n.cfg.Broker.MetadataLogDir, storeRecord)
	before, err := n.readStoreRecord(name)
	if err != nil {
		return err
	}
	switch {
	case len(live) == 0 || proved:
	case before != here && before != (objstore.Location{}):
		err = n.compareStores(ctx, before, here, live)
	case n.clustered() && n.topicsNeedStore() && (before != here || here.Scheme == objstore.SchemeFile):
		err = n.checkOwner(ctx, live)
	}
	if errors.Is(err, errUnanswered) {
		n.cfg.Logger.Warn("the store under the new remote.store.endpoint does not answer; whether it holds the remote segments is not known yet", "err", err)
		return nil
	} else if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	if before == here {
		return nil
	}
	data, err := json.Marshal(here)
	if err != nil {
		return err
	}
	return disk.WriteFileAtomic(n.ballast, name, data)
}

// liveLocations counts the live remote segments by location id.
func (n *Node) liveLocations() map[string]int64 {
	live := map[string]int64{}
	for tp := range n.meta.Catalog().Partitions() {
		if sum, ok := n.meta.Catalog().Summary(tp); ok && sum.LiveCount > 0 {
			live[sum.Location] += sum.LiveCount
		}
	}
	return live
}

// expectedLocation is the location that the catalog's live segments are in.
func (n *Node) expectedLocation() string {
	if n.clustered() && !n.topicsNeedStore() {
		return "" // the segments of deleted topics may be in another broker's directory
	}
	best, most := "", int64(0)
	for location, count := range n.liveLocations() {
		if count > most {
			best, most = location, count
		}
	}
	return best
}

func (n *Node) readStoreRecord(name string) (objstore.Location, error) {
	var l objstore.Location
	data, err := disk.ReadFile(n.cfg.FS, name)
	if errors.Is(err, os.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, &ExitError{Code: ExitDirectory, Err: fmt.Errorf("%s: %w", name, err)}
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return l, &ExitError{Code: ExitDirectory, Err: fmt.Errorf(
			"%s is damaged: %w (the next start writes it again: make sure that remote.store.url names the store that this node last used, and run: rm %s)", name, err, name)}
	}
	return l, nil
}

var errUnanswered = errors.New("the store does not answer")

// compareStores fails unless here is the store that before names, or a complete copy of it.
func (n *Node) compareStores(ctx context.Context, before, here objstore.Location, live map[string]int64) error {
	segments := int64(0)
	for _, count := range live {
		segments += count
	}
	key, remedy := "remote.store.url", fmt.Sprintf("set it to %s again", storeURL(before))
	renamed := before
	renamed.Endpoint = here.Endpoint
	if renamed == here {
		key, remedy = "remote.store.endpoint", fmt.Sprintf("set it to the address of %s again", before)
	}
	owner, found, err := n.ownership.Peek(ctx, storeLookMax)
	if _, known := live[owner.LocationID]; err == nil && found && known {
		return n.checkCopy(ctx, before, remedy)
	}
	switch {
	case err != nil && renamed == here:
		return fmt.Errorf("%w: %w", errUnanswered, err)
	case err != nil:
		remedy = fmt.Sprintf("the new store cannot be checked for a copy (%v); make it available, or %s", err, remedy)
	case !found:
		remedy = fmt.Sprintf("the new store has no copy of them, or an incomplete one without %s; copy them with %s, or %s",
			manifest.OwnerPrefix(here), moveCommand(before, here), remedy)
	}
	configured := here.String()
	if !n.cfg.Broker.Store.Explicit {
		configured = "not set, which means " + configured
	}
	return fmt.Errorf("%s is %s, but %d live remote segments are in %s (location %s): %s, or delete their topics first, or give a new node log.dirs, metadata.log.dir and remote.cache.dir of its own",
		key, configured, segments, before, strings.Join(slices.Sorted(maps.Keys(live)), ", "), remedy)
}

// checkCopy accepts a store with the right owner object if it has every live segment.
func (n *Node) checkCopy(ctx context.Context, before objstore.Location, goBack string) error {
	here := n.store.Location()
	switch err := move.Check(ctx, n.store, n.meta.Catalog()); {
	case err == nil:
		n.cfg.Logger.Info("the tier has moved; the new store has every live remote segment", "from", before, "to", here)
	case !errors.Is(err, move.ErrIncomplete):
		return fmt.Errorf("remote.store.url is %s, and the copy there cannot be checked: %w; start again when the store works, or %s", here, err, goBack)
	case n.acceptsLoss():
		n.cfg.Logger.Error("the tier has moved without some segments; reads of them fail", "from", before, "to", here, "err", err)
	default:
		return n.orAcceptLoss(fmt.Errorf("remote.store.url is %s, but %w. Finish the copy with %s, or %s", here, err, moveCommand(before, here), goBack))
	}
	return nil
}

func moveCommand(from, to objstore.Location) string {
	return fmt.Sprintf("`strandline tier move %s %s` (add this server's --config and --set flags)", storeURL(from), storeURL(to))
}

func storeURL(l objstore.Location) string {
	if l.Scheme == objstore.SchemeFile {
		return config.FileURL(l.Bucket)
	}
	if l.Scheme != objstore.SchemeS3 {
		return l.String()
	}
	url := "s3://" + l.Bucket
	if l.Prefix != "" {
		url += "/" + l.Prefix
	}
	return url
}

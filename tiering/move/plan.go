package move

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"time"

	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// ErrUnsafeTarget refuses a target that a copy could damage.
var ErrUnsafeTarget = errors.New("the target cannot take the copy")

const claimBytesMax = 64 << 10

// Plan describes a move whose target is safe.
type Plan struct {
	// InUse is set if a broker runs on the source or did not stop cleanly.
	InUse bool

	// owners holds the owner objects and claims, as they were checked.
	owners       batch
	batchObjects int
}

// Prepare checks both stores and returns a Plan, without changing either.
// ownerReadTimeout bounds the first read of each store.
func Prepare(ctx context.Context, from, to objstore.Store, ownerReadTimeout time.Duration) (*Plan, error) {
	if from.Location() == to.Location() {
		return nil, fmt.Errorf("%w: %s is also the source; name the old store first, as in `tier move OLD-URL NEW-URL`",
			ErrUnsafeTarget, to.Location())
	}
	if a, b := from.Location(), to.Location(); contains(a, b) || contains(b, a) {
		return nil, fmt.Errorf(
			"%w: %s and %s lie one inside the other, so deleting the source could delete the copy; choose a directory or prefix beside the source",
			ErrUnsafeTarget,
			a,
			b,
		)
	}
	owner, found, err := location.NewOwnership(location.OwnershipConfig{Store: from}).PeekOwner(ctx, ownerReadTimeout)
	if err != nil {
		return nil, fmt.Errorf("reading the source: %w", err)
	}
	if !found {
		return nil, fmt.Errorf(
			"%s holds no tier: it has no owner object; name the broker's present remote.store.url as the source",
			from.Location())
	}
	other, taken, err := location.NewOwnership(location.OwnershipConfig{Store: to}).PeekOwner(ctx, ownerReadTimeout)
	if err != nil {
		return nil, fmt.Errorf("reading the target: %w", err)
	}
	if taken && (other.ClusterID != owner.ClusterID || other.LocationID != owner.LocationID) {
		return nil, fmt.Errorf("%w: %s holds another tier (cluster %s); choose an empty bucket or prefix",
			ErrUnsafeTarget, to.Location(), other.ClusterID)
	}
	p := &Plan{
		owners:       batch{newStoreListing(from, owner.LocationID), newStoreListing(to, owner.LocationID)},
		batchObjects: objectsPerBatch,
	}
	sourceClaims, err := p.owners.from.listOwners(ctx)
	if err != nil {
		return nil, err
	}
	targetClaims, err := p.owners.to.listOwners(ctx)
	if err != nil {
		return nil, err
	}
	for folder, c := range targetClaims {
		own := sourceClaims[folder]
		if c.Number > own.Number || (c.Number == own.Number && c.Incarnation != own.Incarnation) {
			return nil, fmt.Errorf(
				"%w: a broker has already started on %s, so it is newer than the source; go on using it, or choose an empty bucket or prefix",
				ErrUnsafeTarget,
				to.Location(),
			)
		}
	}
	for _, c := range sourceClaims {
		p.InUse = p.InUse || !c.Released
	}
	return p, nil
}

// Measure lists the source, and calls listed with the size of each object that Copy would find now.
func (p *Plan) Measure(ctx context.Context, listed func(bytes int64)) error {
	from := p.owners.from
	for _, size := range from.sizes.All() {
		listed(size)
	}
	for _, prefix := range []string{from.layout.JournalPrefix(), from.layout.Root()} {
		for info, err := range from.objects(ctx, prefix, "") {
			if err != nil {
				return err
			}
			listed(info.Bytes)
		}
	}
	return nil
}

// contains reports whether inner is outer or lies below it.
func contains(outer, inner objstore.Location) bool {
	if outer.Scheme != inner.Scheme || outer.Endpoint != inner.Endpoint {
		return false
	}
	return strings.HasPrefix(fullPath(inner)+"/", fullPath(outer)+"/")
}

// fullPath joins bucket and prefix, or follows the symbolic links of a directory.
func fullPath(l objstore.Location) string {
	if l.Scheme == objstore.SchemeFile {
		return resolveSymlinks(l.Bucket)
	}
	return path.Join(l.Bucket, l.Prefix)
}

// resolveSymlinks follows the symbolic links in the part of dir that exists.
func resolveSymlinks(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return resolved
	}
	if parent := filepath.Dir(dir); parent != dir {
		return filepath.Join(resolveSymlinks(parent), filepath.Base(dir))
	}
	return dir
}

// listOwners adds the owner objects and claims to the listing. It returns each broker's latest claim, by folder.
func (s storeListing) listOwners(ctx context.Context) (map[string]location.Claim, error) {
	owners, lastClaims := location.OwnerPrefix(s.Location()), map[string]string{}
	for info, err := range s.objects(ctx, owners, "") {
		if err != nil {
			return nil, err
		}
		name := s.name(info.Key)
		s.sizes.Set(name, info.Bytes)
		if path.Dir(info.Key)+"/" != owners {
			lastClaims[path.Dir(name)] = info.Key
		}
	}
	claims := map[string]location.Claim{}
	for folder, key := range lastClaims {
		data, err := objstore.ReadAll(ctx, s, key, claimBytesMax)
		if err != nil {
			return nil, err
		}
		if c, err := location.DecodeClaim(key, data); err == nil { // Copy replaces a damaged claim
			claims[folder] = c
		}
	}
	return claims, nil
}

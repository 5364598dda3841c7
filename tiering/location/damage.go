package location

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// readOwner reads an owner object. The remedy for a damaged one is to write it
// again: without it, the store could be claimed under another location id.
func (o *Ownership) readOwner(ctx context.Context, key string) (Owner, error) {
	b, err := objstore.ReadAll(ctx, o.cfg.Store, key, ownerBytesMax)
	if err != nil {
		return Owner{}, err
	}
	owner, err := DecodeOwner(key, b)
	if !errors.Is(err, manifest.ErrCorrupt) {
		return owner, err
	}
	location, _ := o.Location()
	return Owner{}, o.damaged(err, fmt.Sprintf(
		`restore the object from a backup; or, if no other cluster uses this bucket and prefix, overwrite it with {"format":%d,"clusterId":"%s","locationId":"%s","generation":%s}`,
		formatVersion, cmp.Or(o.cfg.ClusterID, "<cluster.id in meta.properties>"),
		cmp.Or(location, o.cfg.Expected(), "<name of the folder beside owner/, or any new name if there is none>"), strings.TrimLeft(path.Base(key), "0")))
}

// readClaim reads a claim object. A damaged one is not passed over, because it
// may be all that tells of a copy.
func (o *Ownership) readClaim(ctx context.Context, key string) (Claim, error) {
	b, err := objstore.ReadAll(ctx, o.cfg.Store, key, ownerBytesMax)
	if err != nil {
		return Claim{}, err
	}
	c, err := DecodeClaim(key, b)
	if errors.Is(err, manifest.ErrCorrupt) {
		err = o.damaged(err, "make sure that no copy of this broker's disks runs or has used the store since this broker last did, then delete that object")
	}
	return c, err
}

// damaged gives a *manifest.CorruptError a remedy that objstore.Remedy finds.
func (o *Ownership) damaged(corrupt error, remedy string) error {
	where := o.cfg.Store.Location()
	return &objstore.Error{Op: objstore.VerbGet, Endpoint: where.Endpoint, Bucket: where.Bucket, Class: corrupt, Remedy: remedy}
}

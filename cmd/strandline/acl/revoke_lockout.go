package acl

import (
	"context"
	"fmt"
	"slices"

	ops "strandline/admin/acl"
	"strandline/admin/client"
	"strandline/metadata/access"
)

var errRevocationLocksOut = &client.ExplainedError{Err: fmt.Errorf(
	"this takes away your right to change ACLs, and only a super user or another administrator could undo that. "+
		"Revoke the other ACLs on the cluster first, or add --%s", allowLockoutFlag)}

// revocationLocksOut reports whether the filters take Alter from the caller on a cluster that may be open, and so may
// have no super user. A failed check reports false, because a revocation can be urgent.
func revocationLocksOut(ctx context.Context, conn *client.Connection, filters []access.Filter) bool {
	reachesCluster := func(f access.Filter) bool {
		return f.Resource == access.Cluster || f.Resource == access.AnyResource
	}
	if !slices.ContainsFunc(filters, reachesCluster) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, min(closingCheckTimeout, conn.Flags.Timeout/3))
	defer cancel()
	state, configs, _ := opennessOf(ctx, conn) // a failure leaves the state unknown
	if state == notKnownToBeOpen {
		return false
	}
	before, err := ops.Describe(ctx, conn, ops.MatchAll)
	if err != nil {
		return false
	}
	after := slices.DeleteFunc(slices.Clone(before), func(a access.ACL) bool {
		return slices.ContainsFunc(filters, func(f access.Filter) bool { return f.Matches(a) })
	})
	if !slices.ContainsFunc(after, coversCluster) {
		return false // the cluster resource is open again
	}
	me, err := identifyCaller(ctx, conn, configs)
	return err == nil && me.keepsAlter(before) && !me.keepsAlter(after)
}

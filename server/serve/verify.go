package serve

import (
	"context"

	"strandline/broker/partition"
	"strandline/tiering/repair"
	"strandline/tiering/verify"
)

// newVerifier creates the service behind `tier verify`, and starts repairing damaged objects. n.sweeper and
// n.backup must be set.
func (n *Node) newVerifier() *verify.Service {
	v := verify.NewService(verify.Config{
		Store:       n.store,
		Catalog:     n.Catalog(),
		Image:       n.meta.Image,
		Ownership:   n.ownership,
		Backup:      n.backup,
		CatchUp:     n.catchUpCatalog,
		Sweeper:     n.sweeper,
		Remote:      n.remote,
		Save:        n.repairs.SaveFindings,
		Self:        n.status.Self,
		Mesh:        n.mesh,
		ConfirmPath: n.location.ConfirmPath,
	})
	n.onClose("verify", func(context.Context) error {
		v.Close()
		return nil
	})
	if n.attached() {
		return v
	}
	n.repairs.Start(n.sweeper, v)
	n.onClose("repairs", n.repairs.Close)
	return v
}

// openObjectRepairer loads the list of damaged remote objects. It must run before the replicas open, or they would
// delete the local segments needed for the repairs.
func (n *Node) openObjectRepairer(context.Context) error {
	n.repairs = repair.Open(repair.Config{
		Self:           n.mesh.Self().Node,
		Store:          n.store,
		Ownership:      n.ownership,
		Remote:         n.remote,
		Image:          n.meta.Image,
		Catalog:        n.Catalog(),
		Checker:        n.location.Checker,
		Submitter:      n.meta,
		CatchUp:        n.catchUpCatalog,
		Mesh:           n.mesh,
		Files:          n.storeFiles(),
		Replica:        replicaLookupAs(n, func(p *partition.Partition) *partition.Partition { return p }),
		WholeLogs:      n.status.WholeLogs,
		Permit:         n.location.MayUpload,
		Limit:          &n.tierLimits.copy,
		Scratch:        n.createKeyScratch,
		Compressor:     n.compressor,
		UploadDeadline: n.cfg.Broker.TierUploadDeadline,
		Logger:         n.cfg.Logger,
		Expiry:         n.meta.Clock(),
	})
	return nil
}

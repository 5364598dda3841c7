package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"strandline/metadata/disk"
	"strandline/tiering/manifest"
	"strandline/tiering/recovery"
)

const (
	// claimRecord lists the processes that ran on these disks, which tells them from
	// those of a copy. It is in metadata.log.dir. Each log directory has a mirror,
	// which stays current when only the metadata is restored.
	claimRecord = "remote-claim.json"
	// acceptLossName is a file that an operator creates in metadata.log.dir to let one
	// start go on without missing remote records. That start removes it.
	acceptLossName = "accept-data-loss"
)

func (n *Node) metadataPath(name string) string { return path.Join(n.cfg.Broker.MetadataLogDir, name) }

func (n *Node) fileExists(name string) bool {
	_, err := n.cfg.FS.Stat(name)
	return err == nil
}

func (n *Node) acceptsLoss() bool { return n.fileExists(n.metadataPath(acceptLossName)) }

// orAcceptLoss adds the last resort to a refusal.
func (n *Node) orAcceptLoss(err error) error {
	return fmt.Errorf("%w. To start without the missing records, run: touch %s", err, n.metadataPath(acceptLossName))
}

// inspectMetadata finds out whether the metadata is older than the logs.
func (n *Node) inspectMetadata(context.Context) (err error) {
	var found uint64
	if !n.meta.Image().Clustered() {
		found = n.meta.FoundIndex()
	}
	n.recovery, err = recovery.Inspect(recovery.Config{
		FS: n.cfg.FS, Broker: n.cfg.Broker, Dirs: n.dirs, Metadata: n.meta, FoundIndex: found, Logger: n.cfg.Logger,
	})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: fmt.Errorf("comparing metadata.log.dir with the logs: %w", err)}
	}
	return nil
}

// reconcileStore makes sure that metadata, logs and object store belong together.
func (n *Node) reconcileStore(ctx context.Context) error {
	mirrored := slices.ContainsFunc(n.cfg.Broker.LogDirs, func(dir string) bool { return n.fileExists(path.Join(dir, claimRecord)) })
	repaired, err := n.recovery.Run(ctx, n.store, recovery.Options{
		AcceptLoss: n.acceptsLoss(),
		// Removing the claim record takes the store over from a process that may have uploaded more.
		Rescan: mirrored && !n.fileExists(n.metadataPath(claimRecord)),
	})
	if errors.Is(err, recovery.ErrIncomplete) {
		return &ExitError{Code: ExitDirectory, Err: n.orAcceptLoss(err)}
	}
	if err == nil && repaired && !mirrored {
		// The restored record would make this broker's own later claims look like a copy's.
		err = n.removeMetadataFile(claimRecord)
	}
	if err == nil {
		err = n.checkStore(ctx)
	}
	if err != nil {
		return err
	}
	return n.removeMetadataFile(acceptLossName)
}

func (n *Node) removeMetadataFile(name string) error {
	if !n.fileExists(n.metadataPath(name)) {
		return nil
	}
	if err := n.cfg.FS.Remove(n.metadataPath(name)); err != nil {
		return err
	}
	return n.cfg.FS.SyncDir(n.cfg.Broker.MetadataLogDir)
}

// followLogs raises the metadata's counters above those in the open logs, and
// starts to checkpoint the metadata beside them. Other nodes may join from then on.
func (n *Node) followLogs(ctx context.Context) error {
	if err := n.recovery.RaiseCounters(ctx, n.replicas.All()); err != nil {
		return err
	}
	checkpointer := n.recovery.StartCheckpointer()
	n.onClose("metadata checkpoint", func(context.Context) error {
		checkpointer.Close()
		return nil
	})
	return n.meta.Assemble(ctx)
}

// leaseConfig is how this process shows that it alone uses the store.
func (n *Node) leaseConfig() manifest.LeaseConfig {
	return manifest.LeaseConfig{Interval: n.cfg.Broker.TierManifestEvery, Broker: n.cfg.Broker.NodeID, Load: n.loadClaims, Save: n.saveClaims}
}

func (n *Node) loadClaims() ([]byte, error) {
	data, err := disk.ReadFile(n.cfg.FS, n.metadataPath(claimRecord))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // removed to take the store over: the mirrors do not count
	}
	if err != nil {
		return nil, err
	}
	for _, dir := range n.cfg.Broker.LogDirs {
		if mirror, err := disk.ReadFile(n.cfg.FS, path.Join(dir, claimRecord)); err == nil {
			data = manifest.MergeClaimRecords(data, mirror)
		}
	}
	return data, nil
}

func (n *Node) saveClaims(data []byte) error {
	if err := disk.WriteFileAtomic(n.ballast, n.metadataPath(claimRecord), data); err != nil {
		return err
	}
	for _, dir := range n.cfg.Broker.LogDirs {
		// A full or failed log directory must not stop the tier.
		if err := disk.WriteFileAtomic(n.cfg.FS, path.Join(dir, claimRecord), data); err != nil {
			n.cfg.Logger.Debug("the claim record was not mirrored", "dir", dir, "err", err)
		}
	}
	return nil
}

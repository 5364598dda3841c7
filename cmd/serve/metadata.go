package serve

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/replicas"
	"strandline/metadata/cluster"
	"strandline/metadata/node"
	"strandline/tiering/rangecache"
)

// openDirectories locks and checks every directory before anything in them
// changes.
func (n *Node) openDirectories(context.Context) (err error) {
	b := n.cfg.Broker
	n.ballasted.Store(n.ballast.Held())
	n.meta, err = node.Open(node.Config{
		FS: n.ballast, Dir: b.MetadataLogDir, Broker: b, LogDirs: b.LogDirs, Logger: n.cfg.Logger.With("part", "metadata"),
		Mesh: n.mesh, Now: n.cfg.Now, Fatal: n.cfg.Failed,
	})
	if err != nil {
		var dir *node.DirError
		if errors.As(err, &dir) {
			return &ExitError{Code: ExitDirectory, Err: err}
		}
		return &ExitError{Code: ExitConfig, Err: err}
	}
	n.onClose("metadata", func(context.Context) error { return n.meta.Close() })
	n.dirs, err = replicas.OpenDirs(replicas.DirsConfig{FS: n.cfg.FS, Dirs: b.LogDirs, MetadataDir: b.MetadataLogDir, NodeID: cluster.BrokerID(b.NodeID)})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	n.onClose("log directories", func(context.Context) error { return n.dirs.Close() })
	n.cache, err = rangecache.Open(rangecache.Config{
		FS: n.cfg.FS, Dir: b.Cache.Dir, LimitBytes: b.Cache.LimitBytes, Logger: n.cfg.Logger,
		// Twice the reserve: at one and a half times it local segments begin to
		// leave, and never for the sake of the cache.
		ReservedBytes: 2 * min(b.DiskReservedBytes, 1<<61),
	})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: fmt.Errorf("remote.cache.dir: %w", err)}
	}
	n.onClose("remote cache", func(context.Context) error { return n.cache.Close() })
	n.registry.MustRegister(n.cache.Collectors()...)
	return nil
}

func (n *Node) startMetadata(ctx context.Context) error {
	if err := n.meta.Start(ctx, n.dirs.ClusterID()); err != nil {
		return directoryOr(err)
	}
	n.line.NodeID, n.line.ClusterID = n.cfg.Broker.NodeID, n.meta.ClusterID()
	if err := n.dirs.Init(n.meta.ClusterID()); err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	return nil
}

// directoryOr gives errors about a directory their exit code.
func directoryOr(err error) error {
	var dir *node.DirError
	if errors.As(err, &dir) {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	return err
}

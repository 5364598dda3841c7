package serve

import (
	"context"
	"path"
	"sync"

	"strandline/internal/disk"
)

// reservedSpaceFileName is the name of the placeholder file that reserves disk space in metadata.log.dir.
const reservedSpaceFileName = "ballast"

// reservedSpaceMaxBytes bounds the file that reserves disk space for metadata.
const reservedSpaceMaxBytes = 16 << 20

// reservedInodes is enough for a start, in which each of the four metadata stores creates several files.
const reservedInodes = 32

// keepMetadataSpaceReserved reserves space in metadata.log.dir with a ballast file once the node is ready,
// and again after the space was used. An in-memory disk needs none.
func (n *Node) keepMetadataSpaceReserved(onDisk bool) {
	n.ballast = disk.NewBallast(n.cfg.FS, disk.BallastConfig{
		Name:      path.Join(n.cfg.Broker.MetadataLogDir, reservedSpaceFileName),
		MaxBytes:  reservedSpaceMaxBytes,
		Logger:    n.cfg.Logger,
		Of:        "the metadata directory",
		Effect:    "no topic is created until there is room again",
		MaxInodes: reservedInodes,
	})
	n.onDisk = onDisk
	if !onDisk {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	n.onClose("ballast", func(context.Context) error {
		cancel()
		wg.Wait()
		return nil
	})
	wg.Go(func() { n.ballast.KeepReserved(ctx, n.cfg.Broker.DiskReservedBytes, n.ready.Load) })
}

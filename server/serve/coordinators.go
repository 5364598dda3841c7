package serve

import (
	"context"
	"fmt"
	"path"

	"strandline/broker/coordruntime"
	"strandline/internal/cluster"
	"strandline/server/status/metrics"
)

// viewsDirName is the folder in metadata.log.dir of the coordinators' views.
const viewsDirName = "views"

// openCoordinatorViews opens the coordinators' views. They are a cache, so damage to them
// does not prevent a start.
func (n *Node) openCoordinatorViews(context.Context) (err error) {
	n.views, err = coordruntime.OpenViews(coordruntime.ViewsConfig{
		FS: n.ballast, Dir: path.Join(n.cfg.Broker.MetadataLogDir, viewsDirName), Logger: n.cfg.Logger, Fatal: n.cfg.Failed,
	})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	n.onClose("coordinators' views", func(context.Context) error { return n.views.Close() })
	img := n.meta.Image()
	err = n.views.Retain(func(tp cluster.TopicPartition) bool {
		_, _, ok := img.Partition(tp)
		return ok
	})
	if err != nil {
		n.cfg.Logger.Warn("views of deleted topics stay for now", "err", fmt.Errorf("%s: %w", viewsDirName, err))
	}
	n.registry.MustRegister(metrics.CoordinatorViews(n.views, n.coordinated))
	return nil
}

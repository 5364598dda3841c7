package serve

import (
	"context"
	"fmt"
	"path"

	"strandline/broker/coordruntime"
	"strandline/internal/cluster"
	"strandline/server/status/metrics"
)

// viewsDirName is the folder in metadata.log.dir where coordinators cache the state built from their internal topics.
const viewsDirName = "views"

// openCoordinatorViews opens the on-disk state that coordinators build from their internal topics. It is only a cache,
// so damage to it does not prevent a start.
func (n *Node) openCoordinatorViews(context.Context) (err error) {
	n.views, err = coordruntime.OpenViews(coordruntime.ViewsConfig{
		FS:     n.ballast,
		Dir:    path.Join(n.cfg.Broker.MetadataLogDir, viewsDirName),
		Logger: n.cfg.Logger,
		Fatal:  n.failureOf(metadataFailed),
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

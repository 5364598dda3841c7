package serve

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/api"
	"strandline/broker/lifecycle"
	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// logDirs adapts the replica manager to the log directory interface of the Kafka API handlers.
type logDirs struct{ m *replicas.Manager }

func (l logDirs) Known(dir string) bool { return l.m.Moves.HasDir(dir) }

func (l logDirs) Move(tp cluster.TopicPartition, dir string) error {
	return moveError(l.m.Moves.Move(tp, dir))
}

// moveError translates the error of a log directory move for the API handlers. A stopping
// broker counts as having no replicas.
func moveError(err error) error {
	switch {
	case errors.Is(err, replicas.ErrOffline):
		return fmt.Errorf("%w: %w", partition.ErrStorage, err)
	case errors.Is(err, replicas.ErrCordoned):
		return fmt.Errorf("%w: %w", request.ErrInvalidAssignment, err)
	case errors.Is(err, replicas.ErrUnknownPartition), errors.Is(err, replicas.ErrClosed):
		return fmt.Errorf("%w: %w", api.ErrReplicaNotAvailable, err)
	}
	return err
}

func (l logDirs) Describe() []api.LogDir {
	var out []api.LogDir
	for _, d := range l.m.DirSizes() {
		one := api.LogDir{
			Path:        d.Path,
			Offline:     d.Offline != nil,
			Cordoned:    d.Cordoned,
			TotalBytes:  d.TotalBytes,
			UsableBytes: d.UsableBytes,
		}
		for _, r := range d.Replicas {
			one.Replicas = append(one.Replicas, api.LogDirReplica(r))
		}
		out = append(out, one)
	}
	return out
}

// assignDirs tells the controller which log directory holds each of the given replicas.
func (n *Node) assignDirs(
	ctx context.Context, dirs map[cluster.TopicPartition]cluster.DirectoryID, incomplete []cluster.TopicPartition,
) error {
	l := n.registered.Load()
	if l == nil {
		return errors.New("not registered yet")
	}
	_, err := n.meta.Submit(ctx, request.AssignDirs{
		Broker:     cluster.BrokerID(n.cfg.Broker.NodeID),
		Epoch:      l.Epoch(),
		Dirs:       dirs,
		Incomplete: incomplete,
	})
	return err
}

// reportCordonedLogDirs sends a heartbeat, and waits until the metadata shows this broker's cordoned log directories.
func (n *Node) reportCordonedLogDirs(ctx context.Context) {
	ctx, shown := context.WithCancel(ctx)
	defer shown()
	defer n.meta.Subscribe(func(img *image.Image, _ *image.Delta) {
		if lifecycle.CordonsUpToDate(img, n.dirs.IDs(), n.replicas.CordonedDirs()) {
			shown()
		}
	})()
	if l := n.registered.Load(); l != nil {
		l.HeartbeatNow()
		<-ctx.Done()
	}
}

package ready

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"strandline/internal/chans"
)

// peersTimeout is how long a broker in a multi-node cluster waits for its partitions and coordinators before it reports
// ready anyway. The wait is bounded because they may depend on other brokers.
const peersTimeout = 2 * time.Second

// quietWait is how long a start may wait for its partitions before it says why.
const quietWait = 2 * time.Second

// Broker is a broker that the controller has just unfenced.
type Broker struct {
	Clustered func() bool
	// Servable reports whether the partitions that the broker leads can serve clients, except those whose logs did not
	// open.
	Servable func() (ok bool, unopened []string, starved int)
	// Obstacle says why the partitions are not servable and what ends that, or returns "".
	Obstacle func() string
	// ShowObstacle is given the Obstacle while that keeps clients out, and "" afterwards.
	ShowObstacle func(string)
	// Serve starts to accept clients. It is called once.
	Serve func() error
	// Settled reports whether the coordinators are loaded, or have been waited for long enough.
	Settled func(waited time.Duration) bool
	// Coordinates is set once the coordinators no longer delay readiness.
	Coordinates *atomic.Bool
	Logger      *slog.Logger
}

// Await blocks until every partition that the broker leads is readable and writable, and its coordinators are loaded.
// It starts serving clients earlier, without waiting for the coordinators or for logs that failed to open, which may
// never open.
func Await(ctx context.Context, b Broker) error {
	var (
		served time.Time
		logged bool
	)
	for unfenced := time.Now(); ; {
		clustered := b.Clustered()
		servable, unopened, _ := b.Servable()
		// In a multi-node cluster, start serving at once, because the other brokers already direct clients to this broker.
		if (servable || clustered) && served.IsZero() {
			b.ShowObstacle("")
			if err := b.Serve(); err != nil {
				return err
			}
			served = time.Now()
			if len(unopened) > 0 {
				const message = "clients are served, but partitions cannot be opened: the broker is ready once they are gone or can be read"
				const remedy = "each partition's own error says what loses least; otherwise bring their folders back from a copy and restart, or delete the topics, which also deletes their other partitions and their tier"
				b.Logger.Error(message, "partitions", strings.Join(unopened, "; "), "remedy", remedy)
			}
		}
		if served.IsZero() && time.Since(unfenced) >= quietWait {
			obstacle := b.Obstacle()
			b.ShowObstacle(obstacle)
			if obstacle != "" && !logged {
				logged = true
				b.Logger.Error("the broker serves no client yet", "reason", obstacle)
			}
		}
		if servable && !b.Coordinates.Load() {
			b.Coordinates.Store(b.Settled(time.Since(served)))
		}
		if (servable && len(unopened) == 0 && b.Coordinates.Load()) || (clustered && time.Since(unfenced) >= peersTimeout) {
			b.Coordinates.Store(true)
			return nil
		}
		if !chans.Sleep(ctx, min(max(time.Since(unfenced)/50, time.Millisecond), 100*time.Millisecond)) {
			return context.Cause(ctx)
		}
	}
}

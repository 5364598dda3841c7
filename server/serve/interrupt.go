package serve

import (
	"context"
	"errors"
	"time"
)

// abandonAfter is how long a start, or the stop of a failed node, may go on after a signal or a fatal error.
const abandonAfter = 5 * time.Second

var errAbandoned = errors.New("a step has not ended in time")

// runInterruptibly returns the result of step, or errAbandoned if step has not returned abandonAfter after the end of
// ctx. A step cannot return while its disk hangs, nor after a fatal error of a metadata store.
//
// After errAbandoned, the caller must not read what step writes, and the process must not open the node's files
// again. For the files, that is the same as a kill.
func runInterruptibly(ctx context.Context, step func() error) error {
	result := make(chan error, 1)
	go func() { result <- step() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-time.After(abandonAfter):
		return errAbandoned
	}
}

// stopMax ends a stop whose disk or file store hangs. It is far above shutdownTimeout, because the last syncs of a busy
// volume can take tens of seconds, and still make the stop orderly.
const stopMax = time.Minute

// runStop returns the result of an orderly stop, or errAbandoned after stopMax.
func runStop(stop func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopMax-abandonAfter)
	defer cancel()
	return runInterruptibly(ctx, stop)
}

package serve

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"syscall"

	"strandline/broker/lifecycle"
	"strandline/metadata/node"
)

// What can fail and so stop a node, in the words of a stop's reason.
const (
	logDirsFailed  = "every log directory has failed"
	metadataFailed = "metadata.log.dir has failed"
	startFailed    = "its start has failed"
)

// partError is a fatal error, with the words for the part that has failed.
type partError struct {
	error
	what string
}

func (e partError) Unwrap() error { return e.error }

// failureOf returns the callback for one part's fatal errors. It is nil if Config.Failed is.
func (n *Node) failureOf(what string) func(error) {
	if n.cfg.Failed == nil {
		return nil
	}
	return func(err error) { n.cfg.Failed(partError{err, what}) }
}

// reportFailedStart tells the voters why a start has ended with err, unless it was asked to end.
func (n *Node) reportFailedStart(ctx context.Context, err error) {
	cause := cmp.Or(context.Cause(ctx), err)
	if n.meta != nil && !errors.Is(cause, errStopped) && !errors.Is(cause, context.Canceled) {
		n.meta.ReportStop(stopReason(cause))
	}
}

// stopReason words a fatal error for other nodes. It never copies the error's text, which can quote a stored key, a
// credential or a URL. It has only fixed words, a file's path and the system's error.
func stopReason(err error) string {
	for _, known := range []error{
		lifecycle.ErrNodeIDTaken, lifecycle.ErrACLsUnenforced, lifecycle.ErrAuthorizerLost,
		lifecycle.ErrLoginsLost, lifecycle.ErrClosedRecordsInherited, node.ErrDiverged, node.ErrDamaged,
	} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	reason := startFailed // a node that runs is stopped only by its parts
	if part, ok := errors.AsType[partError](err); ok {
		reason = part.what
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		reason += ": " + file.Op + " " + file.Path
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		reason += ": " + errno.Error()
	}
	return reason
}

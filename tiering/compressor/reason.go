package compressor

import (
	"context"
	"errors"

	"strandline/tiering/rangecache"
	"strandline/tiering/segmentobject"
)

// Reason says why an object stayed plain although its topic asks for compression. It is a metric's label.
type Reason string

// The reasons.
const (
	Incompressible Reason = "incompressible" // it would save less than a tenth
	FormatLevel    Reason = "format_level"   // never occurs; dashboards may name it
	Backlog        Reason = "backlog"        // the encoders do not keep up, or would not
	Urgent         Reason = "urgent"         // a deletion or a nearly full disk waits for uploads
	Scratch        Reason = "scratch"        // the cache's disk is full, fails or hangs
	Failed         Reason = "failed"         // any other error
)

var reasons = []Reason{Incompressible, FormatLevel, Backlog, Urgent, Scratch, Failed}

// explanations tell an operator the cause, and the remedy if there is one.
var explanations = map[Reason]string{
	Backlog: "uploads fell behind; if that lasts, add processors or brokers",
	Urgent:  "a deletion or a nearly full disk waited for uploads",
	Scratch: "the disk of remote.cache.dir had no room, failed or hung; enlarge or repair it",
	Failed:  "the broker's log has the error",
}

var (
	errBacklog = errors.New("too many segments wait for their upload")
	errNoTurn  = errors.New("no encoder has been free")
	errUrgent  = errors.New("a deletion or a nearly full disk waits for uploads")
)

func reasonOf(err error) Reason {
	switch {
	case errors.Is(err, segmentobject.ErrIncompressible):
		return Incompressible
	case errors.Is(err, errBacklog), errors.Is(err, context.DeadlineExceeded):
		return Backlog
	case errors.Is(err, errUrgent):
		return Urgent
	case errors.Is(err, rangecache.ErrSpool):
		return Scratch
	}
	return Failed
}

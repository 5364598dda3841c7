package replicas

import (
	"errors"
)

var (
	// ErrUnknownPartition: no replica of the partition is hosted here.
	ErrUnknownPartition = errors.New("no replica of the partition here")
	// ErrOffline: the replica's log or log directory has failed.
	ErrOffline = errors.New("replica is offline")
	// ErrClosed: the manager is closed or not started.
	ErrClosed = errors.New("replica manager closed")
)

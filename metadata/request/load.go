package request

import "strandline/internal/cluster"

// RebalanceByLoad starts a run that makes exactly these moves. While such a run goes on, it only changes the rate.
// It is a type of its own, so that a release without it refuses it. Rebalance cancels the run. The answer is nil.
type RebalanceByLoad struct {
	// ID tells a repeated request from a new one. With 0, the request starts no run.
	ID    int64
	Rate  int64
	Moves []PlannedMove
	// Uneven says that a rebalance by count would move something afterwards.
	Uneven bool
}

// PlannedMove is a move that has not begun.
type PlannedMove struct {
	Move  Move
	Bytes int64 // what each new replica must copy
	// Dirs has the log directory with room on each added broker.
	Dirs map[cluster.BrokerID]cluster.DirectoryID
}

func (RebalanceByLoad) isRequest() {}

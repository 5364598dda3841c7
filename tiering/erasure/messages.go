package erasure

import "strandline/internal/cluster"

// Path is the action behind `topic erase`. It goes to a partition's leader, with a Step as its body.
const Path = "/topic/erase"

// Record names a record of a partition.
type Record struct {
	Offset    cluster.Offset `json:"offset"`
	Timestamp int64          `json:"timestamp"`
}

// Step asks for the rewrite of one object: the first from From on that has one of the Records or trimmed ones.
type Step struct {
	Topic     cluster.TopicID `json:"topic"`
	Partition int32           `json:"partition"`
	From      cluster.Offset  `json:"from"`
	Records   []Record        `json:"records"` // by offset
}

// Erased answers a Step. Once no object is left to rewrite, it has the Floor and the Leftovers.
type Erased struct {
	Done    bool           `json:"done"`
	Next    cluster.Offset `json:"next"`
	Records int64          `json:"records"`
	Bytes   int64          `json:"bytes"`
	Floor   cluster.Offset `json:"floor"`
	// Leftovers are the keys in the store that may hold the partition's records, and are no live objects.
	Leftovers []string `json:"leftovers"`
}

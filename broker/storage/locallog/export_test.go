package locallog

import (
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// AbortedTxns is the lookup that ReadCommitted makes, for a range that need not end
// where a read would.
func (l *Log) AbortedTxns(from, to cluster.Offset) (txns []producerstate.AbortedTxn, err error) {
	err = l.withCurrentSegments(func(s *segmentList) error {
		txns, err = l.abortedTxnsInRange(s, from, to, false)
		return err
	})
	return txns, err
}

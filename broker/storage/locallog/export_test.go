package locallog

import (
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// AbortedTxns is the lookup that ReadCommitted makes, for a range that need not end
// where a read would.
func (l *Log) AbortedTxns(from, to cluster.Offset) (txns []producerstate.AbortedTxn, err error) {
	err = l.consistently(func(s *segments) error {
		txns, err = l.abortedIn(s, from, to, false)
		return err
	})
	return txns, err
}

package txncoord

import (
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/txn"
)

// Limits on the work of one tick, so that requests run in between.
const (
	abortsPerTickMax         = 64
	pauseBetweenAbortBatches = 100 * time.Millisecond
	// With completingTxnsMax transactions waiting for markers, further aborts wait for
	// the next regular check.
	completingTxnsMax     = 256
	expiryIDsPerTickMax   = 512
	expiryBytesPerTickMax = 16 << 10
)

// Deadline implements coordruntime.Machine.
func (s *shard) Deadline() time.Time {
	if !s.checkAt.IsZero() && s.checkAt.Before(s.sweepAt) {
		return s.checkAt
	}
	return s.sweepAt
}

// Tick implements coordruntime.Machine.
func (s *shard) Tick(now time.Time, tx *coordruntime.Tx) {
	if !s.checkAt.IsZero() && !now.Before(s.checkAt) {
		s.checkTimeouts(now, tx)
	}
	if !now.Before(s.sweepAt) {
		s.deleteExpiredIDs(now, tx)
	}
}

// checkTimeouts aborts the transactions that have passed their deadline. The next
// check repeats an abort that could not be stored.
func (s *shard) checkTimeouts(now time.Time, tx *coordruntime.Tx) {
	s.checkAt = time.Time{}
	aborts := 0
	for id, o := range s.open {
		if o.state != txn.Ongoing {
			continue
		}
		s.checkAt = now.Add(s.c.cfg.Transactions.TimeoutCheckEvery)
		if now.Before(o.deadline) {
			continue
		}
		tx.QueueEvent(func(now time.Time, _ coordruntime.Machine, tx *coordruntime.Tx) {
			s.abortTimedOutTxn(now, tx, id, o)
		})
		if aborts++; aborts == abortsPerTickMax {
			if s.completing < completingTxnsMax {
				s.checkAt = now.Add(pauseBetweenAbortBatches)
			}
			return
		}
	}
}

func (s *shard) abortTimedOutTxn(now time.Time, tx *coordruntime.Tx, id string, o openTxn) {
	if s.open[id] != o {
		return // the transaction has ended since the check
	}
	step := s.run(now, tx, newCall(id, txn.Metadata.Fence))
	if !step.Changed {
		return
	}
	tx.AfterCommit(func(err error) {
		if err != nil {
			return
		}
		s.c.timedOut.Add(1)
		if s.c.logLimit.Allow("timeout", time.Second) {
			s.c.cfg.Logger.Info("transaction aborted because it exceeded its producer's transaction.timeout.ms",
				"transactional_id", id, "timeout_ms", step.Next.TimeoutMs, "partitions", len(step.Next.Partitions))
		}
	})
}

// deleteExpiredIDs writes tombstones for expired transactional ids. Each call scans a limited number of ids, starting
// at sweepFrom.
func (s *shard) deleteExpiredIDs(now time.Time, tx *coordruntime.Tx) {
	wall, from := s.c.cfg.Expiry.Now(), s.sweepFrom
	s.sweepFrom, s.sweepAt = nil, now.Add(s.c.cfg.Transactions.ExpiryCheckEvery)
	var tombstones []coordruntime.Record
	seen, bytes := 0, 0
	err := scanTxnMetadata(tx.Reader(), from, func(id string, m txn.Metadata) bool {
		if seen++; seen > expiryIDsPerTickMax || bytes >= expiryBytesPerTickMax {
			s.sweepFrom, s.sweepAt = txn.Key(id), now
			return false
		}
		if m.Expired(wall, s.c.cfg.Transactions.IDExpiration) {
			tombstones = append(tombstones, coordruntime.Record{Key: txn.Key(id)})
			bytes += len(id)
		}
		return true
	})
	if err != nil {
		return // the runtime replaces a damaged view
	}
	tx.Append(tombstones...)
	tx.AfterCommit(func(err error) {
		if err == nil {
			s.c.expired.Add(int64(len(tombstones)))
		}
	})
}

package partition

import (
	"fmt"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// verifyStepBytes is how much one CopyCheck reads.
const verifyStepBytes = 16 << 20

// CopyCheck asks whether a replica can replace what another one is about to remove.
type CopyCheck struct {
	// From is the offset at which the other replica will truncate its log.
	From cluster.Offset
	// Verify asks to read the next batches at or after Next. Otherwise only known damage counts.
	Verify bool
	Next   cluster.Offset
}

// CopyProgress answers a CopyCheck.
type CopyProgress struct {
	// Next is the offset at which to continue, and End the log end offset.
	Next, End cluster.Offset
}

// CheckCopy fails if the records that the other replica would fetch are damaged here.
func (rd *reader) CheckCopy(c CopyCheck) (CopyProgress, error) {
	if c.From < rd.log.CompactedTombstonesBelow() {
		c.From = 0 // it would copy the whole log (P10)
	}
	at := CopyProgress{max(c.From, c.Next, rd.log.LocalStartOffset(), rd.storedCopyEnd()), rd.log.EndOffset()}
	if err := rd.checkUndamaged(c.From); err != nil || !c.Verify || at.Next >= at.End {
		return at, err
	}
	_, err := rd.RunCopyStep(func(log *locallog.Log) (err error) {
		at.Next, err = log.VerifyBatches(at.Next, verifyStepBytes)
		return err
	})
	return at, err
}

// verifyBatches makes damage known among batches that were read into memory at an offset, and returns its error.
func (rd *reader) verifyBatches(batches []byte, from cluster.Offset) error {
	for len(batches) > 0 {
		b, rest, err := recordbatch.First(batches)
		if err != nil || b.Verify() != nil {
			_, err = rd.RunCopyStep(func(log *locallog.Log) error {
				bad, err := log.FindBatch(from)
				if err == nil {
					_, err = log.VerifyBatches(bad.Base, 1)
				}
				return err
			})
			if isDamage(err) {
				return fmt.Errorf("batch at offset %d: %w", from, rd.damageError(err))
			}
			return nil // the reader's own check reports it
		}
		from, batches = b.NextOffset(), rest
	}
	return nil
}

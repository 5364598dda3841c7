package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// verifyStepBytes is how much one CopyCheck reads.
const verifyStepBytes = 16 << 20

// Damage is a range of offsets that the local log cannot serve.
type Damage = locallog.Damage

// Damage returns the known damage that needs another replica's copy or a trim, in offset order. It leaves out damage
// that the tier makes up for. It does no I/O.
func (v *tierView) Damage() []Damage {
	return slices.DeleteFunc(v.log.raw().Damage(), func(d Damage) bool {
		return v.TrimPoint(d) <= v.log.StartOffset() || d.SegmentNext <= v.storedCopyEnd()
	})
}

// HasDamagedSegment is also true for what Damage leaves out, which counts again if the tier is switched off.
func (rep *replica) HasDamagedSegment() bool { return len(rep.log.raw().Damage()) > 0 }

// TrimPoint returns the lowest log start offset at which the damage does no more harm. Uploads and compaction need
// whole segments.
func (rep *replica) TrimPoint(d Damage) cluster.Offset {
	if settings := rep.settings.Load(); settings.Tiered || settings.CleanupPolicy.Compact() {
		return d.SegmentNext
	}
	return d.To
}

// DamageCosts compares the two ways to give up damaged offsets that have no other copy. It counts offsets.
type DamageCosts struct {
	// Trim is what a trim past all the damage deletes, and TrimInTier the part of it that is in the tier.
	Trim, TrimInTier int64
	// Removal is what is lost with the damaged segments, whose .log files are in Files.
	Removal int64
	Files   []string
	// DecidesOthers is true if those segments may hold tombstones, newer values or markers for records outside them.
	DecidesOthers bool
}

// CostsOf takes a result of Damage that is not empty. It does no I/O.
func (v *tierView) CostsOf(damage []Damage) DamageCosts {
	log := v.log.raw()
	start, trimPoint := v.log.StartOffset(), v.TrimPoint(damage[len(damage)-1])
	c := DamageCosts{
		Trim:          int64(trimPoint - start),
		TrimInTier:    int64(max(min(v.remoteEnd(), trimPoint)-start, 0)),
		DecidesOthers: v.settings.Load().CleanupPolicy.Compact() || log.Compacted() || log.SawTxns(),
	}
	for _, d := range damage {
		c.DecidesOthers = c.DecidesOthers || d.SegmentHasTxns
		if file := log.SegmentFile(d.SegmentBase); !slices.Contains(c.Files, file) {
			c.Files = append(c.Files, file)
			c.Removal += int64(d.SegmentNext - max(d.SegmentBase, start, v.storedCopyEnd()))
		}
	}
	return c
}

// SealAndSync puts all records into sealed, durable segments. No recovery then takes their damage for a torn write.
func (p *Partition) SealAndSync(ctx context.Context) error {
	if err := p.Roll(); err != nil {
		return err
	}
	return p.flushOnce(ctx)
}

// RefetchPoint returns the offset at which Refetch(from) would truncate the log.
func (rep *replica) RefetchPoint(from cluster.Offset) cluster.Offset {
	return rep.log.raw().TruncationPoint(from)
}

// storedCopyEnd returns the offset below which the tier can stand in for damaged local batches, or 0. It cannot for a
// log that has lost tombstones whose values the tier may hold (P15).
func (v *tierView) storedCopyEnd() cluster.Offset {
	if !v.hasRemotePrefix() || v.mayNeedFullUpload() {
		return 0
	}
	return v.remoteEnd()
}

// storedDamageEnd returns the end of the last damaged segment that the tier has, or 0.
func (v *tierView) storedDamageEnd() (end cluster.Offset) {
	for _, d := range v.log.raw().Damage() {
		if d.SegmentNext <= v.storedCopyEnd() {
			end = d.SegmentNext
		}
	}
	return end
}

func isDamage(err error) bool {
	_, ok := errors.AsType[Damage](err)
	return ok
}

// damageError is the error for a reader of damaged offsets. Clients retry it if another replica may have them.
func (rep *replica) damageError(cause error) error {
	if len(rep.role.Load().ISR) > 1 {
		return rep.wrap(ErrStorage, cause)
	}
	return rep.wrap(ErrCorruptBatch, cause)
}

// checkUndamaged returns the error of the first Damage that reaches past an offset.
func (v *tierView) checkUndamaged(from cluster.Offset) error {
	for _, d := range v.Damage() {
		if d.To > max(from, v.log.StartOffset()) {
			return v.damageError(d)
		}
	}
	return nil
}

// CopyCheck asks whether a replica can replace what another one is about to remove.
type CopyCheck struct {
	// From is the offset at which the other replica will truncate its log.
	From cluster.Offset
	// Verify asks to read the next batches at or after Next. Otherwise only known damage counts.
	Verify bool
	Next   cluster.Offset
}

// CopyProgress answers a CopyCheck. Releases before 0.9 answer with the zero value.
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

package partition

import (
	"context"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
)

// backfillStepBytes is how much Backfill reads and writes at a time.
const backfillStepBytes = 1 << 20

// Backfill copies the records that only the tier has to the front of the local log,
// atomically and in any role. Appends and reads go on. It fails with locallog.ErrSourceChanged
// if the log or its settings changed during the copy.
func (p *Partition) Backfill(ctx context.Context) error {
	from, local := p.catalogLogStartOffset(), p.log.LocalStartOffset()
	var prefix *locallog.PrefixRewrite
	defer func() {
		if prefix != nil {
			_ = prefix.Abort() // the next locallog.Open removes leftover files
		}
	}()
	var batches []byte
	for end := min(local, p.remoteEnd()); from < end; {
		base := from
		next := from
		err := error(nil)
		if batches, next, err = p.readRemoteBatches(ctx, batches[:0], from, local); err != nil {
			return err
		}
		if len(batches) > 0 { // the log may start inside a batch
			base = min(base, recordbatch.Batch(batches).BaseOffset())
		}
		switch {
		case !p.NeedsBackfill():
			return locallog.ErrSourceChanged
		case p.DiskFull():
			return p.diskFullError()
		}
		_, err = p.RunCopyStep(func(log *locallog.Log) (err error) {
			if prefix == nil {
				if prefix, err = log.BeginPrefix(base, local); err != nil {
					return err
				}
			}
			return prefix.Append(batches)
		})
		if err != nil {
			return err
		}
		from = next
	}
	if prefix == nil {
		return nil
	}
	return p.InstallRewrite(prefix.Rewrite, 0)
}

package partition

import (
	"context"
	"errors"
	"fmt"
	"io"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// backfillStepBytes is how much Backfill reads and writes at a time.
const backfillStepBytes = 1 << 20

// NeedsBackfill reports whether tiering has been disabled while some records exist only in the remote tier. The replica
// reads those records from the tier, and must not be compacted until it has copied them (P14).
func (v *tierView) NeedsBackfill() bool {
	if v.settings.Load().Tiered || v.log.LocalStartOffset() == v.log.StartOffset() {
		return false
	}
	return v.catalogLogStartOffset() < min(v.log.LocalStartOffset(), v.remoteEnd())
}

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

// readRemoteBatches appends the next remote batches below a bound to dst.
func (v *tierView) readRemoteBatches(
	ctx context.Context, dst []byte, from, bound cluster.Offset,
) (_ []byte, next cluster.Offset, err error) {
	slice, err := v.cfg.Remote.Read(ctx, v.cfg.TopicPartition, RemoteRead{
		Offset:      from,
		Bound:       bound,
		MaxBytes:    backfillStepBytes,
		MinOneBatch: true,
	})
	switch {
	case errors.Is(err, ErrOffsetOutOfRange): // retention has deleted the offset meanwhile
		return dst, from, locallog.ErrSourceChanged
	case err != nil:
		return dst, from, v.mapRemoteError(ctx, err)
	}
	defer (&ReadResult{Regions: slice.Regions}).Release()
	if slice.NextOffset <= from {
		return dst, from, fmt.Errorf("%s: %w: the batch at offset %d reaches into the local log", v.name, ErrRemote, from)
	}
	dst, err = appendRegions(dst, slice.Regions)
	return dst, slice.NextOffset, err
}

// CopyAndRelease copies the batches into memory, and releases the regions.
func (r ReadResult) CopyAndRelease() ([]byte, error) {
	defer func() {
		for _, region := range r.Regions {
			region.Release()
		}
	}()
	return appendRegions(nil, r.Regions)
}

// appendRegions appends the regions' bytes to dst. It returns io.ErrUnexpectedEOF if a file was truncated meanwhile.
func appendRegions(dst []byte, regions []disk.Region) ([]byte, error) {
	for _, region := range regions {
		at := len(dst)
		dst = append(dst, make([]byte, region.Bytes)...)
		if n, err := region.ReadAt(dst[at:], 0); int64(n) < region.Bytes {
			if err == nil || errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return dst[:at], err
		}
	}
	return dst, nil
}

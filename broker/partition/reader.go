package partition

import (
	"context"
	"errors"
	"fmt"
	"io"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// reader answers fetches, lookups and questions about the log. It changes neither the log nor the role.
type reader struct {
	committer

	// refreshLogStart is Partition.RemoteAdvanced. It is called without a lock, when the tier no longer has an offset.
	refreshLogStart func()
}

// Read reads the local log and never blocks on the remote tier. The result is empty if the offset lies between the
// reader's limit (the high watermark or last stable offset) and the log end offset.
func (rd *reader) Read(req ReadRequest) (ReadResult, error) {
	r, err := rd.requireReadableRole(rd.epochToServe(req), rd.followerMayServe(req))
	if err != nil {
		return ReadResult{}, err
	}
	if rd.attached() {
		return rd.readAttached(r, req)
	}
	if req.LastFetchedEpoch >= 0 {
		diverging, err := rd.findDivergence(req)
		if err == nil && diverging == nil {
			diverging, err = rd.findLostBasis(req)
		}
		if err != nil || diverging != nil {
			b := rd.bounds()
			return rd.withWatermarks(req, b, ReadResult{Diverging: diverging}), err
		}
	}
	if req.Replica < 0 {
		return rd.readLocal(req)
	}
	result, err := rd.readForFollower(r, req)
	if err != nil {
		result = rd.withWatermarks(req, rd.bounds(), result)
	}
	return result, err
}

// epochToServe returns the leader epoch under which a read is checked. A follower can be ahead of its leader within one
// tenure. Refusing it would strand the leader's writes with acks=1, and a planned move would lose them (P30).
func (rd *reader) epochToServe(req ReadRequest) cluster.LeaderEpoch {
	epoch := rd.role.Load().LeaderEpoch
	if cluster.TenureUpTo(req.CurrentLeaderEpoch, req.SameLeaderEpochs).Has(epoch) {
		return epoch
	}
	return req.CurrentLeaderEpoch
}

// followerMayServe reports whether a follower may answer a consumer's read. Offsets past its log are left to the
// leader, because ErrOffsetOutOfRange from a lagging follower could make the consumer reset a valid position.
func (rd *reader) followerMayServe(req ReadRequest) bool {
	return req.AnyReplica && req.Replica < 0 && (req.PastEnd || req.Offset <= rd.log.EndOffset())
}

// readAttemptsMax bounds how often a read restarts because its segment was trimmed meanwhile. Two
// attempts suffice unless trims follow each other without a break.
const readAttemptsMax = 4

func (rd *reader) readLocal(req ReadRequest) (ReadResult, error) {
	for range readAttemptsMax {
		b := rd.bounds()
		if req.Offset < b.start || req.Offset > b.end {
			return rd.withWatermarks(req, b, ReadResult{}), rd.offsetOutOfRangeError(req.Offset, b)
		}
		bound := b.visibleEnd(req.Replica, req.ReadCommitted)
		if req.below != nil {
			bound = min(bound, *req.below)
		}
		if req.Offset >= bound {
			return rd.withWatermarks(req, b, ReadResult{}), nil
		}
		if local := rd.firstLocalReadOffset(); req.Offset < local {
			if req.Offset < rd.log.StartOffset() {
				continue // deleted since the bounds were taken
			}
			if req.Offset < rd.remoteEnd() || rd.attached() {
				return rd.withWatermarks(req, b, ReadResult{Remote: true, Tier: Remote}), nil
			}
			if req.Offset < rd.remoteOnlyEndOffset() || rd.uploadingCompactedLog() {
				break // a repair of the catalog, or another replica's import, will bring the offset
			}
			if rd.CheckWritable() != nil {
				break // the catalog may be stale, and a follower would keep the gap after `tier recover` has filled it
			}
			req.Offset = local // neither tier has the offset: go on with the next record
		}
		slice, err := rd.readLogSlice(&req, bound)
		switch {
		case err == nil:
			return rd.withWatermarks(req, b, ReadResult{
				Regions:    slice.Regions,
				Bytes:      int(slice.Bytes),
				NextOffset: slice.NextOffset,
				More:       slice.NextOffset < bound,
				Cold:       slice.Cold,
				Aborted:    slice.Aborted,
			}), nil
		case errors.Is(err, locallog.ErrNotLocal), errors.Is(err, locallog.ErrOffsetOutOfRange):
			continue // trimmed since the bounds were taken
		case isDamage(err) && req.Offset < rd.storedCopyEnd():
			return rd.withWatermarks(req, b, ReadResult{Remote: true, Tier: Remote}), nil
		}
		return ReadResult{}, rd.handleLogError(err)
	}
	return ReadResult{}, rd.offsetNotFoundError(req.Offset)
}

// readLogSlice reads local batches below a bound.
func (rd *reader) readLogSlice(req *ReadRequest, bound cluster.Offset) (locallog.Slice, error) {
	options := locallog.ReadOptions{
		Bound:        bound,
		MaxBytes:     req.MaxBytes,
		MinOneBatch:  req.MinOneBatch,
		Committed:    req.ReadCommitted && req.Replica < 0,
		Verify:       req.Verify,
		SenderCopies: req.SenderCopies,
	}
	rd.log.moving.RLock()
	defer rd.log.moving.RUnlock()
	if options.Committed {
		options.Bound = min(bound, rd.LastStableOffset()) // a truncation may have removed a marker meanwhile
	}
	return rd.log.raw().ReadWith(req.Offset, options)
}

// Preload loads the start of a coming Read into the page cache, and waits for the disk.
func (rd *reader) Preload(from cluster.Offset, maxBytes int) {
	if rd.attached() || from < rd.firstLocalReadOffset() {
		return
	}
	rd.log.moving.RLock()
	defer rd.log.moving.RUnlock()
	rd.log.raw().Preload(from, maxBytes)
}

// withWatermarks adds the partition's watermarks and log start offset to a read's result.
func (rd *reader) withWatermarks(req ReadRequest, b readBounds, r ReadResult) ReadResult {
	r.HighWatermark = b.highWatermark
	r.LastStableOffset = b.stable
	r.LogStartOffset = b.start
	if req.ReadCommitted && req.Replica < 0 && rd.lastStableUnconfirmed(b) {
		r.LastStableOffset = cluster.NoOffset
	}
	if r.NextOffset == 0 {
		r.NextOffset = req.Offset
	}
	return r
}

// ReadRemote reads from the remote tier after Read has set ReadResult.Remote. It blocks, so callers run several
// concurrently. If ctx ends first, it returns ErrRemoteTimeout and the download continues into the cache.
func (rd *reader) ReadRemote(ctx context.Context, req ReadRequest) (ReadResult, error) {
	for range readAttemptsMax {
		if _, err := rd.requireReadableRole(req.CurrentLeaderEpoch, rd.followerMayServe(req)); err != nil {
			return ReadResult{}, err
		}
		b := rd.bounds()
		if req.Offset < b.start || req.Offset > b.end {
			return ReadResult{}, rd.offsetOutOfRangeError(req.Offset, b)
		}
		if rd.cfg.Remote == nil || req.Offset >= min(rd.firstLocalReadOffset(), rd.remoteEnd()) {
			result, err := rd.readLocal(req)
			if err != nil || !result.Remote {
				return result, err
			}
		}
		bound := b.visibleEnd(req.Replica, req.ReadCommitted)
		leavesTier := rd.firstLocalReadOffset()
		// A reader may ask for an offset beyond its stop, so LocalFrom below always leaves it that one offset.
		if req.StopsAt > 0 {
			leavesTier = min(leavesTier, req.StopsAt)
		}
		slice, err := rd.cfg.Remote.Read(ctx, rd.cfg.TopicPartition, RemoteRead{
			Offset:      req.Offset,
			Bound:       bound,
			MaxBytes:    req.MaxBytes,
			MinOneBatch: req.MinOneBatch,
			Committed:   req.ReadCommitted && req.Replica < 0,
			SkipEmptied: req.Replica < 0,
			LocalFrom:   max(leavesTier, req.Offset+1),
		})
		if errors.Is(err, ErrOffsetOutOfRange) {
			rd.refreshLogStart()
			continue // expired since the bounds were taken
		}
		if err != nil {
			return ReadResult{}, rd.mapRemoteError(ctx, err)
		}
		if len(slice.Regions) == 0 && slice.NextOffset > req.Offset && slice.NextOffset <= b.end {
			req.Offset = slice.NextOffset // the remote part ends with a hole
			continue
		}
		return rd.withWatermarks(req, b, ReadResult{
			Regions:    slice.Regions,
			Bytes:      slice.Bytes,
			NextOffset: slice.NextOffset,
			More:       slice.NextOffset < bound,
			Aborted:    slice.Aborted,
			Tier:       Remote,
		}), nil
	}
	return ReadResult{}, rd.offsetNotFoundError(req.Offset)
}

// readAttached is Read for an attached replica. No log can diverge from it, and a follower has nothing to copy.
func (rd *reader) readAttached(r *role, req ReadRequest) (ReadResult, error) {
	if req.Offset > rd.log.EndOffset() {
		rd.followCatalog() // RemoteAdvanced may be on its way
	}
	if req.Replica < 0 {
		return rd.readLocal(req)
	}
	_, err := rd.recordFollowerFetch(r, req, 0)
	return rd.withWatermarks(req, rd.bounds(), ReadResult{}), err
}

// offsetNotFoundError returns the error for an offset that neither tier holds. If the offset is within the log's
// bounds, the error is retriable, because ErrOffsetOutOfRange would make the consumer reset its position.
func (rd *reader) offsetNotFoundError(offset cluster.Offset) error {
	if b := rd.bounds(); offset < b.start || offset > b.end {
		return rd.offsetOutOfRangeError(offset, b)
	}
	return fmt.Errorf("%s: %w: no segment holds offset %d at the moment", rd.name, ErrRemote, offset)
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

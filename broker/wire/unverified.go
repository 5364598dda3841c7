package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"strandline/internal/disk"
)

const (
	// A Sender keeps the copy that it has verified until it is sent. A larger region, or one that would take all
	// connections' copies past their limit, is read again instead.
	verifiedCopyBytesMax   = 16 << 20
	verifiedCopiesBytesMax = 128 << 20
)

// ErrFailedCheck means that a region's Verifier has refused it.
var ErrFailedCheck = errors.New("records failed their check")

// verifiedCopiesBytes is the memory of those copies.
var verifiedCopiesBytes atomic.Int64

// Withdrawal says how a response takes back one partition's records, after its length is on the wire.
type Withdrawal struct {
	// CodeAt is the position in Out.Buf of the partition's error code, which then becomes Code.
	CodeAt int
	Code   int16
}

// unverifiedRecords marks the first region of a partition that is verified just before its error code is sent.
type unverifiedRecords struct {
	regions    int
	withdrawal Withdrawal
}

// AddRecords is AddRegion for all the records of one partition. It takes ownership of every region, also on an error.
//
// A Sender that has to copy them verifies its copy, and so reads each byte once. If that fails, the partition gets an
// error in place of its records, and the rest of the response is sent as it is (W6).
func (o *Out) AddRecords(regions []disk.Region, tier Tier, w Withdrawal) (err error) {
	unverified := slices.ContainsFunc(regions, func(r disk.Region) bool { return r.Verifier != nil })
	if !unverified || o.sender.raw != nil || (len(regions) == 1 && o.copiesAtOnce(regions[0])) {
		for _, r := range regions {
			err = errors.Join(err, o.AddRegion(r, tier))
		}
		return err
	}
	first := len(o.regions)
	for _, r := range regions {
		o.place(r, tier)
	}
	o.regions[first].unverified = unverifiedRecords{regions: len(regions), withdrawal: w}
	return nil
}

// verifyOrWithdraw verifies the partition whose records begin with a region, if AddRecords has marked that.
func (s *Sender) verifyOrWithdraw(o *Out, first int) {
	marked := o.regions[first].unverified
	records := o.regions[first:][:marked.regions]
	for i := range records {
		p := &records[i]
		if !needsCheck(p.region, 0, p.region.Bytes) {
			continue
		}
		s.replaceWithCopy(p)
		if p.verify() != nil {
			binary.BigEndian.PutUint16(o.Buf[marked.withdrawal.CodeAt:], uint16(marked.withdrawal.Code))
			replaceWithFiller(records)
			return
		}
	}
}

// replaceWithCopy reads a region into memory. It leaves the region alone if memory is short or the read fails.
func (s *Sender) replaceWithCopy(p *placedRegion) {
	r := p.region
	if r.Bytes > verifiedCopyBytesMax {
		return
	}
	memory := int64(BufferBytes(int(r.Bytes)))
	if verifiedCopiesBytes.Add(memory) > verifiedCopiesBytesMax {
		verifiedCopiesBytes.Add(-memory)
		return
	}
	buffer := GetBuffer(int(r.Bytes))
	data := buffer.B[:r.Bytes]
	copied := memoryRegion(data, func(error) {
		buffer.Free()
		verifiedCopiesBytes.Add(-memory)
	})
	if s.readRegion(r, data, 0) != nil {
		copied.Release()
		return
	}
	copied.Verifier = r.Verifier
	p.region = copied
	r.Release()
}

// replaceWithFiller keeps the size of a partition's records. Some clients decode them before they see the error. So the
// filler looks like the start of a longer batch, which they discard. It fits, since a batch's header is longer.
func replaceWithFiller(records []placedRegion) {
	var bytes int64
	for i := range records {
		bytes += records[i].region.Bytes
		records[i].region.Release()
		records[i].region = memoryRegion(nil, nil)
	}
	const noOffset = ^uint64(0)
	filler := make([]byte, bytes)
	binary.BigEndian.PutUint64(filler, noOffset)
	binary.BigEndian.PutUint32(filler[8:], uint32(bytes))
	records[0].region.Release()
	records[0].region = memoryRegion(filler, nil)
}

func memoryRegion(data []byte, onRelease func(error)) disk.Region {
	return disk.Region{
		Handle:   disk.NewHandle(disk.MemoryFile("", data), onRelease),
		Bytes:    int64(len(data)),
		Resident: true,
	}
}

// needsCheck reports whether n bytes of a region, from off on, may not be sent as they are.
func needsCheck(r disk.Region, off, n int64) bool {
	return r.Verifier != nil && !disk.AsWritten(r.Handle.File(), r.Position+off, n)
}

// verifyIfNeeded precedes the sending of each part of a region, because a slow client can outlast the pages that needed
// no check.
func (p *placedRegion) verifyIfNeeded(off, n int64) error {
	if !needsCheck(p.region, off, n) {
		return nil
	}
	return p.verify()
}

func (p *placedRegion) verify() error {
	err := verify(p.region.Verifier, p.region)
	if err == nil {
		p.region.Verifier = nil
	}
	return err
}

func verify(v disk.Verifier, r disk.Region) error {
	if err := v.Verify(r); err != nil {
		return fmt.Errorf("%w: %w", ErrFailedCheck, err)
	}
	return nil
}

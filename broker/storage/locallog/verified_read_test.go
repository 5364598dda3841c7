package locallog

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func readVerified(l *Log, from cluster.Offset, maxBytes int) (Slice, error) {
	return l.ReadWith(from, ReadOptions{Bound: l.EndOffset(), MaxBytes: maxBytes, MinOneBatch: true, Verify: true})
}

// readAndCopy is readVerified for a sender that verifies its copy. It retries a failed check, as a client would.
func readAndCopy(l *Log, from cluster.Offset, maxBytes int) (Slice, error) {
	o := ReadOptions{Bound: l.EndOffset(), MaxBytes: maxBytes, MinOneBatch: true, Verify: true, SenderCopies: true}
	s, err := l.ReadWith(from, o)
	for _, r := range s.Regions {
		data := make([]byte, r.Bytes)
		_, _ = r.ReadAt(data, 0)
		copied := disk.Region{Handle: disk.NewHandle(disk.MemoryFile("", data), nil), Bytes: r.Bytes}
		if r.Verifier != nil && r.Verifier.Verify(copied) != nil {
			s.Release()
			return l.ReadWith(from, o)
		}
	}
	return s, err
}

type verifiedRead func(l *Log, from cluster.Offset, maxBytes int) (Slice, error)

// readAfterFlip changes one bit in a batch of the first segment, and reads from the batch first on. It must get
// all the other batches.
func readAfterFlip(t *testing.T, read verifiedRead, sealed bool, bad, bit, first, maxBytes int) {
	now := startTime
	cfg := config(disktest.NewCrash(1))
	cfg.Now = func() time.Time { return now }
	l := openLog(t, cfg)
	all := fill(t, l, 30)
	if sealed {
		_, err := l.Roll()
		require.NoError(t, err)
	}
	position := len(slices.Concat(all[:bad]...)) + bit/8
	overwrite(t, cfg.FS, firstSegment, int64(position), []byte{all[bad][bit/8] ^ 1<<(bit%8)})
	now = now.Add(2 * time.Second)

	got := []recordbatch.Batch{}
	for from := all[first].BaseOffset(); from < l.EndOffset(); {
		s, err := read(l, from, maxBytes)
		if err != nil {
			var d Damage
			require.ErrorAs(t, err, &d)
			from = d.To
			continue
		}
		require.Greater(t, s.NextOffset, from)
		got = append(got, contents(t, s)...)
		from = s.NextOffset
	}
	want := slices.Delete(all, bad, bad+1)[first:]
	require.Equal(t, want, got, "sealed %v, batch %d, bit %d, from batch %d, %d bytes", sealed, bad, bit, first, maxBytes)
}

func TestVerifiedReadReturnsNoFlippedBit(t *testing.T) {
	// The bits are in the base offset, the length, the magic byte, the checksum, the last offset delta and a record.
	bits := []int{7, 40, 56, 57, 58, 59, 60, 72, 88, 93, 128, 140, 208, 209, 210, 560}
	for _, bit := range bits {
		for bad := range 10 {
			for _, sealed := range []bool{false, true} {
				for _, maxBytes := range []int{1, 500, 1 << 20} {
					for _, read := range []verifiedRead{readVerified, readAndCopy} {
						readAfterFlip(t, read, sealed, bad, bit, 0, maxBytes)
						readAfterFlip(t, read, sealed, bad, bit, bad, maxBytes)
					}
				}
			}
		}
	}
}

func TestOnlyVerifiedReadsOfOlderRecordsReadTheFile(t *testing.T) {
	var bytesRead int64
	now := startTime
	cfg := config(disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
		if op.Kind == disktest.OpReadAt {
			bytesRead += op.Bytes
		}
		return nil
	}))
	cfg.Settings.SegmentBytes = 1 << 20
	cfg.Now = func() time.Time { return now }
	l := openLog(t, cfg)
	cost := func(from cluster.Offset, verify bool) int64 {
		bytesRead = 0
		s, err := l.ReadWith(from, ReadOptions{Bound: l.EndOffset(), MaxBytes: 1 << 20, Verify: verify})
		require.NoError(t, err)
		require.Equal(t, l.EndOffset(), s.NextOffset)
		s.Release()
		return bytesRead
	}
	for range 20 {
		b := appendBatch(t, l, 5)
		now = now.Add(900 * time.Millisecond)
		require.Zero(t, cost(b.BaseOffset(), true), "a consumer at the tail")
	}
	now = now.Add(time.Hour)
	require.Zero(t, cost(0, false), "a fetch that is not selected")
	require.Equal(t, l.Bytes(), cost(0, true))
	for range 5 {
		appendBatch(t, l, 5)
		require.Zero(t, cost(0, true), "a fetch that waits for more bytes")
	}
	now = now.Add(2 * time.Second)
	older := l.Bytes()
	appendBatch(t, l, 5)
	require.GreaterOrEqual(t, cost(0, true), older, "a check expires")
}

func TestVerifiedReadOfLargeBatchesReadsEachByteOnce(t *testing.T) {
	for _, senderCopies := range []bool{false, true} {
		var bytesRead int64
		now := startTime
		cfg := config(disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
			if op.Kind == disktest.OpReadAt {
				bytesRead += op.Bytes
			}
			return nil
		}))
		cfg.Settings.SegmentBytes = 1 << 30
		cfg.Now = func() time.Time { return now }
		l := openLog(t, cfg)
		for _, records := range []int{30_000, 5000, 5000, 1, 20_000} {
			appendBatch(t, l, records)
		}
		now = now.Add(time.Hour)
		s, err := l.ReadWith(
			0,
			ReadOptions{Bound: l.EndOffset(), MaxBytes: 1 << 30, Verify: true, SenderCopies: senderCopies},
		)
		require.NoError(t, err)
		if senderCopies {
			require.NoError(t, s.Regions[0].Verifier.Verify(s.Regions[0]))
		}
		s.Release()
		require.Equal(t, l.Bytes(), bytesRead)
	}
}

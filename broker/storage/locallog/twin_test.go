package locallog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// twin is a log as a list of batches, the dumb way.
type twin struct {
	batches []recordbatch.Batch
	start   cluster.Offset
	end     cluster.Offset
	epochs  leaderepoch.List
	epoch   cluster.LeaderEpoch
	next    [3]int32 // sequence numbers of producers
	// rewrites says that segments are rewritten, too.
	rewrites bool
}

func (tw *twin) truncate(end cluster.Offset) {
	for i, b := range tw.batches {
		if b.NextOffset() > end {
			end = min(end, b.BaseOffset())
			tw.batches = tw.batches[:i]
			break
		}
	}
	tw.end = min(tw.end, end)
	if n := len(tw.batches); n > 0 {
		tw.end = tw.batches[n-1].NextOffset()
	} else {
		tw.end = tw.start
	}
	tw.epochs.TruncateFromEnd(tw.end)
}

// cutBelow forgets batches that a log which starts its files at local has lost.
func (tw *twin) cutBelow(local cluster.Offset) {
	for len(tw.batches) > 0 && tw.batches[0].NextOffset() <= local {
		tw.batches = tw.batches[1:]
	}
}

// newBatch makes a random batch for the end of the log, perhaps after a gap.
func (tw *twin) newBatch(rng *rand.Rand) recordbatch.Batch {
	base := tw.end
	if rng.IntN(10) == 0 {
		base += cluster.Offset(rng.IntN(50))
	}
	o := recordbatch.Options{LeaderEpoch: tw.epoch}
	if rng.IntN(20) == 0 { // compressing takes most of the time otherwise
		o.Codec = recordbatch.Codec(rng.IntN(5))
	}
	n := 1 + rng.IntN(8)
	if id := rng.IntN(6); id < len(tw.next) {
		o.Producer = &recordbatch.Producer{ID: cluster.ProducerID(id), BaseSequence: tw.next[id]}
		tw.next[id] += int32(n)
	}
	return batchOf(base, n, o)
}

func (tw *twin) append(t *testing.T, l *Log, rng *rand.Rand) error {
	var p []byte
	end := tw.end
	kept := tw.batches
	epochs := tw.epochs.Clone()
	for range 1 + rng.IntN(3) {
		b := tw.newBatch(rng)
		p = append(p, b...)
		tw.batches = append(tw.batches, b)
		tw.end = b.NextOffset()
		tw.epochs.Assign(b.PartitionLeaderEpoch(), b.BaseOffset())
	}
	info, err := l.Append(p)
	if err != nil {
		tw.batches, tw.end, tw.epochs = kept, end, *epochs
		return err
	}
	require.Equal(t, tw.end-1, info.Last)
	return nil
}

func (tw *twin) check(t *testing.T, l *Log, rng *rand.Rand) {
	t.Helper()
	require.Equal(t, tw.end, l.EndOffset())
	require.Equal(t, tw.start, l.StartOffset())
	require.Equal(t, tw.epochs.Marshal(), l.Epochs().Marshal())
	require.LessOrEqual(t, l.FlushedOffset(), l.EndOffset())
	local := l.LocalStartOffset()
	for range 4 {
		if tw.end < local {
			break
		}
		from := local + cluster.Offset(rng.Int64N(int64(tw.end-local)+1))
		bound := local + cluster.Offset(rng.Int64N(int64(tw.end-local)+1))
		maxBytes, minOne := rng.IntN(6000), rng.IntN(2) == 0
		s, err := l.Read(from, bound, maxBytes, minOne)
		require.NoError(t, err)
		requireBatches(t, expected(tw.batches, from, bound, maxBytes, minOne), contents(t, s))
		tw.checkTime(t, l, from, bound)
	}
}

func (tw *twin) checkTime(t *testing.T, l *Log, o, bound cluster.Offset) {
	t.Helper()
	ts := startTime.UnixMilli() + int64(o)
	want := cluster.NoOffset
	for _, b := range tw.batches {
		if b.LastOffset() >= o && want == cluster.NoOffset {
			want = max(b.BaseOffset(), o, l.StartOffset())
		}
	}
	f, ok, err := l.OffsetForTimestampFrom(ts, 0, bound)
	require.NoError(t, err)
	require.Equal(t, want != cluster.NoOffset && want < bound, ok, "timestamp of offset %d below %d", o, bound)
	if ok {
		require.Equal(t, want, f.Offset)
		require.Equal(t, startTime.UnixMilli()+int64(want), f.Timestamp)
	}
}

// step does one random thing to both.
func (tw *twin) step(t *testing.T, l *Log, rng *rand.Rand) error {
	switch n := rng.IntN(100); {
	case tw.rewrites && n < 6:
		return tw.rewrite(l, rng)
	case n < 70:
		return tw.append(t, l, rng)
	case n < 76:
		_, err := l.Roll()
		return err
	case n < 84:
		return l.Flush(context.Background())
	case n < 90:
		tw.epoch++
		l.AssignEpoch(tw.epoch)
		tw.epochs.Assign(tw.epoch, tw.end)
	case n < 95:
		end := tw.end - cluster.Offset(rng.Int64N(40))
		if end < l.LocalStartOffset() {
			return nil
		}
		err := l.TruncateTo(end)
		if err == nil {
			tw.truncate(end)
			// A leader enters its epoch again.
			tw.epochs.Assign(tw.epoch, tw.end)
			l.AssignEpoch(tw.epoch)
		}
		return err
	case n < 98:
		_, _, err := l.DeleteSealedBelow(l.LocalStartOffset() + cluster.Offset(rng.IntN(80)))
		if err == nil {
			tw.start = max(tw.start, l.Segments()[0].Base)
			tw.epochs.TruncateFromStart(tw.start)
			tw.cutBelow(tw.start)
		}
		return err
	default:
		_, err := l.DeleteExpiredFiles(startTime.Add(time.Hour))
		return err
	}
	return nil
}

func TestAgainstATwin(t *testing.T) {
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 1))
		fs := disktest.NewCrash(seed)
		cfg := config(fs)
		l := openLog(t, cfg)
		w := &twin{rewrites: seed%2 == 1}
		l.AssignEpoch(0)
		w.epochs.Assign(0, 0)
		for i := range 400 {
			require.NoError(t, w.step(t, l, rng))
			if i%10 == 0 {
				w.check(t, l, rng)
			}
			if i%67 == 0 {
				require.NoError(t, l.Close(true))
				cfg.CleanStop, cfg.LogStart = true, w.start
				l = openLog(t, cfg)
				w.epochs.TruncateFromEnd(w.end) // one without a batch is not kept
				w.check(t, l, rng)
			}
		}
		require.Equal(t, w.end, l.EndOffset())
	}
}

// TestPowerLoss loses power at random points and checks what is found: all that
// was flushed, and of the rest a prefix of what was appended (L2, L3).
func TestPowerLoss(t *testing.T) {
	seeds := uint64(40)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 2))
		fs := disktest.NewCrash(seed)
		cfg := config(fs)
		w := &twin{rewrites: seed%2 == 1}
		l := openLog(t, cfg)
		l.AssignEpoch(0)
		w.epochs.Assign(0, 0)
		var point cluster.Offset
		for range 4 {
			for range 20 + rng.IntN(60) {
				// The recovery point is persisted at times, and lowered before a truncation.
				if rng.IntN(4) == 0 {
					point = l.FlushedOffset()
				}
				require.NoError(t, w.step(t, l, rng))
				point = min(point, l.FlushedOffset())
			}
			flushed := l.FlushedOffset()
			cfg.FS = fs.Clone(rng)
			if rng.IntN(3) == 0 {
				cfg.FS = fs.Kill()
				flushed = l.EndOffset()
			}
			fs = cfg.FS.(*disktest.Crash)
			cfg.RecoveryPoint, cfg.LogStart = point, w.start
			l = openLog(t, cfg)
			w.recovered(t, l, flushed)
			w.check(t, l, rng)
			point = l.FlushedOffset()
			require.NoError(t, l.producersMatch())
			l.AssignEpoch(w.epoch)
			w.epochs.Assign(w.epoch, w.end)
		}
	}
}

// recovered fits the twin to what a recovery found, if that is allowed.
func (tw *twin) recovered(t *testing.T, l *Log, flushed cluster.Offset) {
	t.Helper()
	require.GreaterOrEqual(t, l.EndOffset(), flushed, "L2: what was flushed is there")
	require.LessOrEqual(t, l.EndOffset(), tw.end)
	end := l.EndOffset()
	if n := len(tw.batches); end < tw.end || (n > 0 && tw.batches[n-1].NextOffset() < tw.end) {
		tw.truncate(end)
	}
	// A hole at the end of the log that no batch has closed is not remembered,
	// unless a segment follows that begins after it.
	if tw.rewrites && l.ActiveBase() == end {
		tw.end = end
	}
	require.Equal(t, end, tw.end)
	tw.start = l.StartOffset()
	tw.cutBelow(tw.start)
	// An epoch that wrote nothing is not remembered either.
	var epochs leaderepoch.List
	for _, b := range tw.batches {
		epochs.Assign(b.PartitionLeaderEpoch(), b.BaseOffset())
	}
	epochs.TruncateFromStart(tw.start)
	got := l.Epochs()
	if e, ok := got.Latest(); ok && e.Start == end {
		got.TruncateFromEnd(end)
	}
	for _, e := range epochs.Entries() {
		at, ok := got.EpochAt(max(e.Start, tw.start))
		require.True(t, ok)
		require.Equal(t, e.Epoch, at)
	}
	tw.epochs = *l.Epochs()
}

// producersMatch compares the producer state with one made from the whole log.
func (l *Log) producersMatch() error {
	m, err := l.producersAt(l.EndOffset(), l.segments.Load().list)
	if err != nil {
		return err
	}
	if a, b := m.Entries(), l.producers.Entries(); !slices.Equal(a, b) {
		return fmt.Errorf("producer state %v, the log says %v", b, a)
	}
	return nil
}

// TestEveryFailingCall fails the i-th call for every i, until nothing fails: the
// error is a clean one, a log that went offline stays so, and what is found
// after reopening is a consistent prefix that holds everything flushed, and after
// a failure that the log survived everything acknowledged.
func TestEveryFailingCall(t *testing.T) {
	i := int64(0)
	for !failCall(t, i, disktest.ErrInjected, "") {
		i++
	}
	require.Greater(t, i, int64(200))
	torn := fmt.Errorf("%w: %w", disktest.ErrInjected, disktest.ErrTorn)
	for _, cause := range []error{torn, fmt.Errorf("%w: %w", torn, syscall.ENOSPC)} {
		i = 0
		for !failCall(t, i, cause, disktest.OpWriteAt) {
			i++
		}
		require.Greater(t, i, int64(20))
	}
}

func failCall(t *testing.T, i int64, cause error, kind disktest.OpKind) (passed bool) {
	rng := rand.New(rand.NewPCG(7, 7))
	crash := disktest.NewCrash(7)
	passed = true
	var failed disktest.Op
	seen := int64(0)
	fault := disktest.NewFault(crash, func(op disktest.Op) error {
		if kind != "" && op.Kind != kind {
			return nil
		}
		if seen++; seen-1 == i {
			passed, failed = false, op
			return cause
		}
		return nil
	})
	cfg := config(fault)
	cfg.Settings.SegmentBytes = 1024
	w := &twin{}
	var flushed cluster.Offset
	clean, offline := false, false
	if l, err := Open(cfg); err != nil {
		require.ErrorIs(t, err, disktest.ErrInjected)
	} else {
		flushed, offline = w.work(t, l, rng)
		err = l.Close(true)
		require.Equal(t, err, l.Close(true), "Close is idempotent")
		if offline {
			require.ErrorIs(t, err, ErrStorage)
		}
		if clean = err == nil; clean {
			flushed = w.end
		}
	}
	cfg.FS, cfg.CleanStop, cfg.RecoveryPoint = crash, clean, flushed
	l, err := Open(cfg)
	require.NoError(t, err, "call %v", failed)
	defer func() { require.NoError(t, l.Close(false)) }()
	require.GreaterOrEqual(t, l.EndOffset(), flushed, "call %v", failed)
	w.cutBelow(l.LocalStartOffset())
	got := readAll(t, l, l.LocalStartOffset(), 2000)
	for k := range min(len(w.batches), len(got)) {
		require.Equal(t, []byte(w.batches[k]), []byte(got[k]), "call %v", failed)
	}
	if !offline {
		require.GreaterOrEqual(t, len(got), len(w.batches), "call %v", failed)
	}
	return passed
}

// work is a fixed run of steps, stopped at the first error.
func (tw *twin) work(t *testing.T, l *Log, rng *rand.Rand) (flushed cluster.Offset, offline bool) {
	l.AssignEpoch(0)
	for range 24 {
		err := tw.step(t, l, rng)
		if err == nil && l.EndOffset() > 20 {
			var s Slice
			if s, err = l.Read(l.LocalStartOffset(), l.EndOffset(), 3000, true); err == nil {
				s.Release()
			}
		}
		if err != nil {
			require.ErrorIs(t, err, disktest.ErrInjected)
			if l.Err() != nil {
				require.ErrorIs(t, l.Err(), ErrStorage)
				_, again := l.Append(batchOf(l.EndOffset(), 1, recordbatch.Options{LeaderEpoch: tw.epoch}))
				require.ErrorIs(t, again, ErrStorage, "sticky")
				_, again = l.Read(l.LocalStartOffset(), l.EndOffset(), 1, true)
				require.ErrorIs(t, again, ErrStorage)
				require.ErrorIs(t, l.Flush(context.Background()), ErrStorage)
				return l.FlushedOffset(), true
			}
		}
	}
	return l.FlushedOffset(), false
}

func TestAppendIsOneWrite(t *testing.T) {
	fault := disktest.NewFault(disktest.NewCrash(1), nil)
	cfg := config(fault)
	cfg.Settings.SegmentBytes = 1 << 20
	l := openLog(t, cfg)
	appendBatch(t, l, 3) // opens the file
	ops := 0
	fault.SetInjector(func(op disktest.Op) error {
		ops++
		require.Equal(t, disktest.OpWriteAt, op.Kind)
		return nil
	})
	fill(t, l, 303)
	require.Equal(t, 100, ops)
	fault.SetInjector(nil)
}

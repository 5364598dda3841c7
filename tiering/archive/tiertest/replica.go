package tiertest

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// Batch is one generated batch.
type Batch struct {
	recordbatch.Batch
	Position int64 // byte position in the batch's segment
}

// Segment is one generated local segment.
type Segment struct {
	locallog.SegmentInfo
	Batches []Batch
	file    string
}

// Replica is a partition made of generated segments, for tests of archive and
// sweep.
type Replica struct {
	FS      disk.FS
	Catalog *Catalog
	TP      cluster.TopicPartition
	Name    string
	// Aborted is the result of AbortedTxns.
	Aborted []producerstate.AbortedTxn
	// Gap is how many offsets are left out before each new batch.
	Gap cluster.Offset
	// ZeroBytes is how many bytes of each new value are not random.
	ZeroBytes int
	// FillTime is how long before its seal each new segment was begun.
	FillTime time.Duration
	// Opened is called before a segment is opened; may be nil.
	Opened func(base cluster.Offset) error

	mu       sync.Mutex
	settings config.Topic
	epoch    cluster.LeaderEpoch
	leading  bool
	ledFrom  cluster.Offset
	start    cluster.Offset
	stable   cluster.Offset
	withheld error
	basis    cluster.Offset
	// compacted and purged are the results of CompactedBelow and CompactedTombstonesBelow.
	compacted, purged cluster.Offset
	segments          []*Segment
	rng               *rand.Rand
	clock             int64
}

// NewReplica returns an empty leader under epoch 1 of a tiered topic without
// retention.
func NewReplica(fs disk.FS, c *Catalog, name string, partitionIndex int32) *Replica {
	r := &Replica{
		FS:      fs,
		Catalog: c,
		Name:    name,
		leading: true,
		epoch:   1,
		rng:     rand.New(rand.NewPCG(uint64(partitionIndex), 9)),
		clock:   retention.EarliestTimestamp + 1_000_000,
		settings: config.Topic{
			CleanupPolicy:       config.CleanupDelete,
			RetentionTime:       config.Forever,
			RetentionBytes:      config.Unlimited,
			LocalRetentionTime:  config.Forever,
			LocalRetentionBytes: config.Unlimited,
			Tiered:              true,
		},
	}
	copy(r.TP.Topic[:], name+"................")
	r.TP.Partition = partitionIndex
	c.SetEpoch(r.TP, 1)
	return r
}

// AddSegment appends and returns a sealed segment with the given number of batches. Each batch has one to four
// records, and the timestamps are not monotonic.
func (r *Replica) AddSegment(batches, valueBytes int) *Segment {
	r.mu.Lock()
	defer r.mu.Unlock()
	base := r.endLocked()
	s := &Segment{
		SegmentInfo: locallog.SegmentInfo{
			Base:         base,
			Next:         base,
			Sealed:       true,
			MaxTimestamp: -1,
			Created:      time.Now().Add(-r.FillTime),
			Modified:     time.Now(),
		},
	}
	builder, value := new(recordbatch.Builder), make([]byte, valueBytes)
	for range batches {
		b := r.generateBatchLocked(builder, s.Next+r.Gap, value)
		s.Batches = append(s.Batches, Batch{b, s.Bytes})
		s.Bytes += int64(len(b))
		s.Next = b.NextOffset()
		s.MaxTimestamp = max(s.MaxTimestamp, b.MaxTimestamp())
	}
	data := make([]byte, 0, s.Bytes)
	for _, b := range s.Batches {
		data = append(data, b.Batch...)
	}
	s.file = fmt.Sprintf("/%s-%d/%020d.log", r.Name, r.TP.Partition, base)
	if err := write(r.FS, s.file, data); err != nil {
		panic(err)
	}
	r.segments = append(r.segments, s)
	r.stable = s.Next
	r.Catalog.changes.Touch(r.TP)
	return s
}

func write(fs disk.FS, name string, data []byte) error {
	dir := name[:len(name)-len("/00000000000000000000.log")]
	if err := fs.MkdirAll(dir); err != nil {
		return err
	}
	return disk.WriteFileUnsynced(fs, name, data)
}

// generateBatchLocked uses b and value as scratch space. Each record's value has the size of value.
func (r *Replica) generateBatchLocked(b *recordbatch.Builder, base cluster.Offset, value []byte) recordbatch.Batch {
	b.Reset(recordbatch.Options{BaseOffset: base, LeaderEpoch: r.epoch})
	r.clock += r.rng.Int64N(2000) - 500
	for range 1 + r.rng.IntN(4) {
		fillRandomly(value[r.ZeroBytes:], r.rng)
		b.Add(r.clock+r.rng.Int64N(300), fmt.Appendf(nil, "k%d", base), value)
	}
	return b.Build()
}

func fillRandomly(b []byte, rng *rand.Rand) {
	for ; len(b) >= 8; b = b[8:] {
		binary.LittleEndian.PutUint64(b, rng.Uint64())
	}
	if len(b) > 0 {
		copy(b, binary.LittleEndian.AppendUint64(nil, rng.Uint64()))
	}
}

func (r *Replica) endLocked() cluster.Offset {
	if n := len(r.segments); n > 0 {
		return r.segments[n-1].Next
	}
	return r.start
}

// SetClock sets the approximate timestamp of the batches that are generated next.
func (r *Replica) SetClock(ms int64) { r.update(func() { r.clock = ms }) }

// SetLeader sets the replica's leader epoch, and whether the replica is the leader.
func (r *Replica) SetLeader(e cluster.LeaderEpoch, leading bool) {
	r.update(func() {
		r.epoch, r.leading = e, leading
		r.ledFrom = r.endLocked()
	})
	if leading {
		r.Catalog.SetEpoch(r.TP, e)
	}
}

// SetLastStableOffset sets the offset below which segments may be uploaded.
func (r *Replica) SetLastStableOffset(o cluster.Offset) { r.update(func() { r.stable = o }) }

// SetLogStartOffset moves the log start offset, without telling the catalog.
func (r *Replica) SetLogStartOffset(o cluster.Offset) { r.update(func() { r.start = o }) }

func (r *Replica) ChangeSettings(f func(*config.Topic)) { r.update(func() { f(&r.settings) }) }

// SetCompacted says how far local compaction has changed the log and removed tombstones.
func (r *Replica) SetCompacted(below, tombstonesBelow cluster.Offset) {
	r.update(func() { r.compacted, r.purged = below, tombstonesBelow })
}

// KeepBatches removes all but the first batches of a segment, as compaction may.
func (r *Replica) KeepBatches(s *Segment, count int) {
	r.update(func() { s.Bytes, s.Batches = s.Batches[count].Position, s.Batches[:count] })
}

// DropLocal removes the segments that end at or below an offset from the local
// log.
func (r *Replica) DropLocal(below cluster.Offset) {
	r.update(func() {
		r.segments = slices.DeleteFunc(slices.Clone(r.segments), func(s *Segment) bool { return s.Next <= below })
	})
}

func (r *Replica) update(f func()) {
	r.mu.Lock()
	f()
	r.mu.Unlock()
	r.Catalog.changes.Touch(r.TP)
}

// Segments returns the segments, local or trimmed.
func (r *Replica) Segments() []*Segment {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.segments
}

// Batches returns every batch of the log.
func (r *Replica) Batches() []Batch {
	var out []Batch
	for _, s := range r.Segments() {
		out = append(out, s.Batches...)
	}
	return out
}

// TopicPartition implements the tier's Replica interfaces, as do the methods below.
func (r *Replica) TopicPartition() cluster.TopicPartition { return r.TP }

func (r *Replica) Topic() string { return r.Name }

func (r *Replica) Settings() config.Topic {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.settings
}

func (r *Replica) LogStartOffset() cluster.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.start
}

func (r *Replica) LocalLogStartOffset() cluster.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.segments) == 0 {
		return r.start
	}
	return max(r.start, r.segments[0].Base)
}

func (r *Replica) CompactedBelow() cluster.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.compacted
}

func (r *Replica) CompactedTombstonesBelow() cluster.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.purged
}

func (r *Replica) CompactionBasis() locallog.CompactionBasis {
	r.mu.Lock()
	defer r.mu.Unlock()
	return locallog.CompactionBasis{End: r.basis}
}

// SetBasis sets the end of CompactionBasis.
func (r *Replica) SetBasis(end cluster.Offset) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.basis = end
}

// SetWritableError sets the error that CheckWritable returns. As in a real broker, no change notification is sent.
func (r *Replica) SetWritableError(why error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.withheld = why
}

func (r *Replica) CheckWritable() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.withheld
}

// Roll does nothing: every segment is sealed.
func (r *Replica) Roll() error { return nil }

func (r *Replica) SealForImport() (cluster.Offset, cluster.LeaderEpoch, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.leading {
		return cluster.NoOffset, cluster.NoLeaderEpoch, partition.ErrNotLeader
	}
	return r.endLocked(), r.epoch, nil
}

func (r *Replica) Leading() (cluster.LeaderEpoch, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.epoch, r.leading
}

func (r *Replica) Archivable(from cluster.Offset) ([]locallog.SegmentInfo, cluster.LeaderEpoch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []locallog.SegmentInfo
	for _, s := range r.segments {
		if r.leading && s.Next > from && s.Next <= r.stable {
			out = append(out, s.SegmentInfo)
		}
	}
	return out, r.epoch
}

func (r *Replica) OpenSealed(base cluster.Offset) (*locallog.SealedView, error) {
	if r.Opened != nil {
		if err := r.Opened(base); err != nil {
			return nil, err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.segments {
		if s.Base == base {
			f, err := r.FS.OpenReadOnly(s.file)
			if err != nil {
				return nil, err
			}
			return &locallog.SealedView{
				SegmentInfo: s.SegmentInfo, Handle: disk.NewHandle(f, nil),
				EndState: locallog.EndState{
					Epochs:           []leaderepoch.Entry{{Epoch: s.Batches[0].PartitionLeaderEpoch(), Start: base}},
					ProducerSnapshot: fmt.Appendf(nil, "snapshot at %d", s.Next),
				},
			}, nil
		}
	}
	return nil, locallog.ErrNoSegment
}

func (r *Replica) AbortedTxns(from, to cluster.Offset) ([]producerstate.AbortedTxn, error) {
	var out []producerstate.AbortedTxn
	for _, a := range r.Aborted {
		if a.First < to && a.Last >= from {
			out = append(out, a)
		}
	}
	return out, nil
}

func (r *Replica) BatchBase(o cluster.Offset) (cluster.Offset, error) {
	for _, b := range r.Batches() {
		if b.BaseOffset() <= o && o < b.NextOffset() {
			return b.BaseOffset(), nil
		}
	}
	return o, nil
}

func (r *Replica) AdvanceLogStart(ctx context.Context, to cluster.Offset) (cluster.Offset, error) {
	base, err := r.BatchBase(to)
	if err != nil {
		return 0, err
	}
	epoch, _ := r.Leading()
	res, err := r.Catalog.Submit(ctx, request.AdvanceLogStart{
		Partition:   r.TP,
		LeaderEpoch: epoch,
		Offset:      to,
		BatchBase:   base,
	})
	if err != nil {
		return 0, err
	}
	start := res.(request.LogStart).Offset
	r.SetLogStartOffset(start)
	return start, nil
}

func (r *Replica) Status() partition.Status {
	sum, _ := r.Catalog.Summary(r.TP)
	r.mu.Lock()
	defer r.mu.Unlock()
	s := partition.Status{
		Topic:             r.Name,
		Partition:         r.TP,
		LeaderEpoch:       r.epoch,
		Leading:           r.leading,
		LeaderStartOffset: r.ledFrom,
		Tiered:            r.settings.Tiered,
		Remote:            true,
		LogStartOffset:    r.start,
		RemoteEndOffset:   max(sum.RemoteEnd, r.start),
		LastStableOffset:  r.stable,
		HighWatermark:     r.stable,
		FlushedOffset:     r.stable,
		LogEndOffset:      r.endLocked(),
	}
	s.LocalLogStartOffset = s.LogEndOffset
	if len(r.segments) > 0 {
		s.LocalLogStartOffset = r.segments[0].Base
	}
	for _, seg := range r.segments {
		s.Segments = append(s.Segments, seg.SegmentInfo)
		s.LocalBytes += seg.Bytes
		if seg.Next > s.RemoteEndOffset {
			s.PendingSegments++
			s.PendingBytes += seg.Bytes
			if s.OldestPending.IsZero() {
				s.OldestPending = seg.Modified
			}
		}
	}
	return s
}

package keyindex

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"sync"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/store"
)

// ErrCorrupt: an entry of the database cannot be decoded.
var ErrCorrupt = errors.New("key index is corrupt")

// Config configures an Index.
type Config struct {
	FS     disk.FS
	Dir    string // the database's directory, created if missing
	Logger *slog.Logger
	Fatal  func(err error) // see store.Config
	// CacheBytes and MemTableBytes size the database's block cache and memtable; 0 selects the default.
	CacheBytes, MemTableBytes int64
	// BulkKeys is the threshold at which buffered keys are bulk-loaded as sorted tables instead of written in a batch.
	// The default, selected by 0, is about a megabyte of keys.
	BulkKeys int
}

// Index is the key indexes of all partitions of a broker.
type Index struct {
	cfg Config
	mu  struct {
		disk.Mutex // held while allocating an id or recreating the database
		db         *store.DB
		closed     bool
	}
	claimed sync.Map // keyed by cluster.TopicPartition
}

// wholeLogBit is set in the name of a whole log's index. No partition has such a number.
const wholeLogBit = 1 << 30

// WholeLogName returns the name of the index of a tiered partition's whole log. The partition's own name is taken by
// the index of its objects, which a leader keeps at the same time.
func WholeLogName(tp cluster.TopicPartition) cluster.TopicPartition {
	tp.Partition |= wholeLogBit
	return tp
}

// OwnerOf returns the partition to which an index belongs, and whether the index has a WholeLogName.
func OwnerOf(name cluster.TopicPartition) (_ cluster.TopicPartition, wholeLog bool) {
	wholeLog = name.Partition&wholeLogBit != 0
	name.Partition &^= wholeLogBit
	return name, wholeLog
}

// Claim reserves a partition's index until release is called, and fails if it is already reserved. It keeps local
// compaction, remote compaction and Drop from using one index concurrently when a topic's settings change during a
// pass.
func (i *Index) Claim(tp cluster.TopicPartition) (release func(), ok bool) {
	if _, taken := i.claimed.LoadOrStore(tp, nil); taken {
		return nil, false
	}
	return func() { i.claimed.Delete(tp) }, true
}

// Open opens the database, replacing it with an empty one if that fails.
func Open(cfg Config) (*Index, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.BulkKeys == 0 {
		cfg.BulkKeys = defaultBulkIngestKeys
	}
	x := &Index{cfg: cfg}
	db, err := x.open()
	if err != nil {
		cfg.Logger.Warn("key index cannot be opened: it is made anew from the logs", "dir", cfg.Dir, "err", err)
		if db, err = x.recreateDB(); err != nil {
			return nil, err
		}
	}
	x.mu.db = db
	return x, nil
}

func (i *Index) open() (*store.DB, error) {
	return store.Open(store.Config{
		FS:            i.cfg.FS,
		Dir:           i.cfg.Dir,
		Logger:        i.cfg.Logger,
		Fatal:         i.cfg.Fatal,
		CacheBytes:    i.cfg.CacheBytes,
		MemTableBytes: i.cfg.MemTableBytes,
		Background:    true,
		Rebuildable:   true,
	})
}

// recreateDB replaces any existing database with an empty one.
func (i *Index) recreateDB() (*store.DB, error) {
	if err := i.cfg.FS.RemoveAll(i.cfg.Dir); err != nil {
		return nil, fmt.Errorf("key index: %w", err)
	}
	db, err := i.open()
	if err != nil {
		return nil, fmt.Errorf("key index: %w", err)
	}
	return db, nil
}

func (i *Index) currentDB() *store.DB {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.mu.db
}

// ResetIfCorrupt replaces the database if err indicates corruption, and reports whether
// it did. Every Partition of the old database then returns store.ErrClosed.
func (i *Index) ResetIfCorrupt(err error) bool {
	var corrupt *store.CorruptError
	if !errors.As(err, &corrupt) && !errors.Is(err, ErrCorrupt) {
		return false
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.mu.closed {
		return false
	}
	i.cfg.Logger.Error("key index is corrupt and is made anew from the logs", "dir", i.cfg.Dir, "err", err)
	if err := i.mu.db.Close(); err != nil {
		i.cfg.Logger.Warn("key index did not close", "err", err)
	}
	db, err := i.recreateDB()
	if err != nil {
		i.cfg.Logger.Error("key index cannot be made anew: nothing is compacted until the next start", "err", err)
		return false
	}
	i.mu.db = db
	return true
}

// Close closes the database, which invalidates every open Partition. Idempotent.
func (i *Index) Close() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.closed = true
	return i.mu.db.Close()
}

// DiskBytes is the size of the database.
func (i *Index) DiskBytes() int64 { return i.currentDB().Stats().DiskBytes }

// Partitions lists the partitions that have a key index.
func (i *Index) Partitions() ([]cluster.TopicPartition, error) {
	var out []cluster.TopicPartition
	for e, err := range i.currentDB().Scan(store.KeyIndexMetaRange()) {
		if err != nil {
			return nil, err
		}
		if tp, ok := store.ParseKeyIndexMetaKey(e.Key); ok {
			out = append(out, tp)
		}
	}
	return out, nil
}

// Drop deletes a partition's key index, unless a Claim holds it.
func (i *Index) Drop(tp cluster.TopicPartition) error {
	release, ok := i.Claim(tp)
	if !ok {
		return nil
	}
	defer release()
	p, err := i.load(tp)
	if err != nil || p.meta.id == 0 {
		return err
	}
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	deleteIndexEntries(b, p.meta.id)
	b.Delete(store.KeyIndexMetaKey(tp))
	return b.Commit(store.NoSync)
}

func deleteIndexEntries(b *store.WriteBatch, id uint32) {
	for _, r := range store.KeyIndexRanges(id) {
		b.DeleteRange(r)
	}
}

// Position is the progress of a key index: all records below Offset are indexed.
type Position struct {
	Offset cluster.Offset
	// LeaderEpoch is the epoch of the record at Offset-1, if that record exists.
	LeaderEpoch cluster.LeaderEpoch
}

// Partition is the index of one partition.
type Partition struct {
	index    *Index
	db       *store.DB // the database that was current at Open
	tp       cluster.TopicPartition
	meta     meta
	segments []Segment // sorted by Base
}

// meta is the stored header of one partition's key index.
type meta struct {
	id       uint32 // 0: none yet
	secret   hashKey
	position Position
	keys     int64
}

// metaVersion is the version of the stored header. Version 0 has the same layout, but its writers removed keys too
// early (K4), so such an index is rebuilt.
const metaVersion = 1

func (m meta) encode() []byte {
	b := []byte{metaVersion}
	b = binary.BigEndian.AppendUint32(b, m.id)
	b = binary.BigEndian.AppendUint64(b, m.secret.k0)
	b = binary.BigEndian.AppendUint64(b, m.secret.k1)
	b = binary.BigEndian.AppendUint64(b, uint64(m.position.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(m.position.LeaderEpoch))
	return binary.BigEndian.AppendUint64(b, uint64(m.keys))
}

func decodeMeta(b []byte) (meta, error) {
	if len(b) != 41 || b[0] > metaVersion {
		return meta{}, fmt.Errorf("%w: %d bytes of a partition", ErrCorrupt, len(b))
	}
	if b[0] < metaVersion {
		return meta{id: binary.BigEndian.Uint32(b[1:]), position: Position{cluster.NoOffset, cluster.NoLeaderEpoch}}, nil
	}
	return meta{
		id:     binary.BigEndian.Uint32(b[1:]),
		secret: hashKey{binary.BigEndian.Uint64(b[5:]), binary.BigEndian.Uint64(b[13:])},
		position: Position{
			Offset:      cluster.Offset(binary.BigEndian.Uint64(b[21:])),
			LeaderEpoch: cluster.LeaderEpoch(binary.BigEndian.Uint32(b[29:])),
		},
		keys: int64(binary.BigEndian.Uint64(b[33:])),
	}, nil
}

// Open returns a partition's key index. A new index, or one of an older version, has position NoOffset and must be
// Reset.
func (i *Index) Open(tp cluster.TopicPartition) (*Partition, error) {
	p, err := i.load(tp)
	if err != nil || p.meta.id == 0 {
		return p, err
	}
	for e, err := range p.db.Scan(store.KeyIndexSegments(p.meta.id, 0, maxOffset)) {
		if err != nil {
			return nil, err
		}
		s, err := decodeSegment(e.Value)
		if err != nil {
			return nil, err
		}
		p.segments = append(p.segments, s)
	}
	return p, nil
}

func (i *Index) load(tp cluster.TopicPartition) (*Partition, error) {
	p := &Partition{
		index: i,
		db:    i.currentDB(),
		tp:    tp,
		meta:  meta{position: Position{cluster.NoOffset, cluster.NoLeaderEpoch}},
	}
	value, ok, err := p.db.Get(store.KeyIndexMetaKey(tp))
	if err == nil && ok {
		p.meta, err = decodeMeta(value)
	}
	return p, err
}

// Position returns how far the log is indexed; NoOffset for a new index.
func (p *Partition) Position() Position { return p.meta.position }

// Keys is the number of keys known.
func (p *Partition) Keys() int64 { return p.meta.keys }

// Reset empties the partition's index and restarts it at an offset.
func (p *Partition) Reset(at cluster.Offset) error {
	id, err := p.index.nextID(p.db)
	if err != nil {
		return err
	}
	var secret [16]byte
	if _, err := rand.Read(secret[:]); err != nil {
		return err
	}
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	if p.meta.id != 0 {
		deleteIndexEntries(b, p.meta.id)
	}
	m := meta{
		id: id, secret: hashKey{binary.BigEndian.Uint64(secret[:]), binary.BigEndian.Uint64(secret[8:])},
		position: Position{at, cluster.NoLeaderEpoch},
	}
	b.Set(store.KeyIndexMetaKey(p.tp), m.encode())
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	p.meta, p.segments = m, nil
	return nil
}

// nextID allocates an index id that has never been used.
func (i *Index) nextID(db *store.DB) (uint32, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	next := uint32(1)
	value, ok, err := db.Get(store.NextKeyIndexIDKey())
	if err != nil {
		return 0, err
	}
	if ok {
		if len(value) != 4 {
			return 0, fmt.Errorf("%w: next id", ErrCorrupt)
		}
		next = binary.BigEndian.Uint32(value)
	}
	b := db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	b.Set(store.NextKeyIndexIDKey(), binary.BigEndian.AppendUint32(nil, next+1))
	return next, b.Commit(store.NoSync)
}

// Segment returns the counts of the segment with that base offset.
func (p *Partition) Segment(base cluster.Offset) (Segment, bool) {
	i, ok := p.findSegment(base)
	if !ok {
		return Segment{}, false
	}
	return p.segments[i], true
}

func (p *Partition) findSegment(base cluster.Offset) (int, bool) {
	// This runs for each dead record, and slices.BinarySearchFunc would copy each segment that it compares.
	i := sort.Search(len(p.segments), func(i int) bool { return p.segments[i].Base >= base })
	return i, i < len(p.segments) && p.segments[i].Base == base
}

// segmentContaining returns the index in p.segments of the segment that holds o, or -1.
func (p *Partition) segmentContaining(o cluster.Offset) int {
	i, ok := p.findSegment(o)
	if !ok {
		i--
	}
	if i < 0 || o >= p.segments[i].Next {
		return -1
	}
	return i
}

// putSegment stores a segment's counts in memory only.
func (p *Partition) putSegment(s Segment) {
	i, ok := p.findSegment(s.Base)
	if ok {
		p.segments[i] = s
		return
	}
	p.segments = slices.Insert(p.segments, i, s)
}

// RetainSegments removes from the index the segments for which keep returns false.
func (p *Partition) RetainSegments(keep func(s Segment) bool) error {
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	var kept []Segment
	for _, s := range p.segments {
		if keep(s) {
			kept = append(kept, s)
			continue
		}
		b.Delete(store.KeyIndexSegmentKey(p.meta.id, s.Base))
		b.DeleteRange(store.KeyIndexSupersededOffsetsRange(p.meta.id, s.Base, s.Base+1))
	}
	if len(kept) == len(p.segments) {
		return nil
	}
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	p.segments = kept
	return nil
}

// staleKeysAllowed is how many keys of deleted records an index may always hold before a Sweep is needed.
const staleKeysAllowed = 10_000

// NeedsSweep reports whether the index holds far more keys than there are live records.
func (p *Partition) NeedsSweep(liveRecords int64) bool {
	return p.Keys() > 2*liveRecords+staleKeysAllowed
}

// sweepBatchBytes is the size at which Sweep commits a batch of deletions.
const sweepBatchBytes = 1 << 20

// Sweep deletes the keys whose latest record lies below an offset, for example because
// retention has removed that record.
func (p *Partition) Sweep(below cluster.Offset) (removed int64, err error) {
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	pending := int64(0)
	commit := func() error {
		m := p.meta
		m.keys -= pending
		b.Set(store.KeyIndexMetaKey(p.tp), m.encode())
		if err := errors.Join(b.Commit(store.NoSync), b.Close()); err != nil {
			return err
		}
		p.meta = m
		removed, pending = removed+pending, 0
		return nil
	}
	for e, err := range p.db.Scan(store.KeyIndexEntries(p.meta.id)) {
		if err != nil {
			return removed, err
		}
		latest, err := decodeLatestRecord(e.Value)
		if err != nil {
			return removed, err
		}
		if latest.offset >= below {
			continue
		}
		b.Delete(e.Key)
		pending++
		if b.Bytes() >= sweepBatchBytes {
			if err := commit(); err != nil {
				return removed, err
			}
			b = p.db.NewWriteBatch()
		}
	}
	return removed, commit()
}

package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/store"
)

var (
	// ErrNewerFormat says that a newer version has written the state.
	ErrNewerFormat = errors.New("metadata state was written by a newer version")
	// ErrStopped is returned by Apply once the state has stopped (T4).
	ErrStopped = errors.New("metadata state has stopped")
)

// IsDamage reports whether an error given to Config.Fatal comes from a damaged or missing file of the state.
func IsDamage(err error) bool {
	return errors.As(err, new(*store.CorruptError)) || errors.Is(err, os.ErrNotExist)
}

// Change describes the effect of a command or a restore.
type Change struct {
	Image *image.Image
	// Delta is the difference between the previous image and Image.
	Delta *image.Delta
	// Partitions are those whose catalog entry changed.
	Partitions []cluster.TopicPartition
}

// blockCacheBytes is the database's block cache size. It is twice store.DefaultCacheBytes, to fit the catalog of a
// large cluster.
const blockCacheBytes = 16 << 20

// Config configures a State.
type Config struct {
	FS     disk.FS
	Dir    string
	Logger *slog.Logger
	// Fatal receives the error that stopped the state, and the store's failures
	// (store.Config.Fatal). Nil ends the process.
	Fatal func(err error)
	// Damaged is store.Config.Damaged. May be nil.
	Damaged func(err error)
	// Applied is called after every command that changed anything, on the
	// goroutine that applies; it must not block. May be nil.
	Applied func(c Change)
}

// Counts holds a State's counters since it was opened.
type Counts struct {
	Applied  uint64 // commands that were carried out
	Refused  uint64 // commands that image or catalog refused
	Skipped  uint64 // commands that had been applied before
	Restores uint64
}

// State is the cluster's state. Apply, Restore and Checkpoint follow the rules
// of quorum.Machine; everything else may be called from any goroutine.
type State struct {
	cfg     Config
	log     *slog.Logger
	folders dbFolders
	retired sync.WaitGroup

	image   atomic.Pointer[image.Image]
	applied atomic.Uint64
	history atomic.Pointer[History]
	stopped atomic.Pointer[error]
	counts  struct{ applied, refused, skipped, restores atomic.Uint64 }

	// publishing is full from a command's commit to the database until the summaries and the image show it too.
	publishing chan struct{}

	mu      sync.RWMutex
	closed  bool
	db      *store.DB
	live    uint64 // number of db's folder
	highest uint64 // the highest folder number ever used
	tables  catalogTables
}

// catalogTables is the part of the catalog that is kept in memory.
type catalogTables struct {
	summaries map[cluster.TopicPartition]catalog.Summary
	deleted   map[cluster.TopicID]catalog.DeletedTopic
}

// Open opens the state in a folder, or begins one.
func Open(cfg Config) (*State, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &State{
		cfg:        cfg,
		log:        cfg.Logger,
		folders:    dbFolders{fs: cfg.FS, dir: cfg.Dir},
		publishing: make(chan struct{}, 1),
	}
	if err := disk.EnsureDir(cfg.FS, cfg.Dir); err != nil {
		return nil, fmt.Errorf("metadata state folder: %w", err)
	}
	live, err := s.folders.readCurrentFolderNumber()
	if err != nil {
		return nil, fmt.Errorf("metadata state: %w", err)
	}
	highest, err := s.folders.removeAllExcept(live)
	if err != nil {
		return nil, fmt.Errorf("metadata state: %w", err)
	}
	fresh := live == 0
	if fresh {
		live = highest + 1
	}
	s.live, s.highest = live, max(live, highest)
	loaded, err := s.load(live)
	if err != nil {
		return nil, err
	}
	if fresh {
		if err := s.folders.setCurrentFolder(live); err != nil {
			return nil, errors.Join(err, loaded.db.Close())
		}
	}
	s.publishDB(loaded)
	return s, nil
}

// loadedDB is an open database with its in-memory state.
type loadedDB struct {
	db      *store.DB
	image   *image.Image
	applied uint64
	history History
	tables  catalogTables
}

func (s *State) load(folderNumber uint64) (l loadedDB, err error) {
	db, err := store.Open(store.Config{
		FS:         s.cfg.FS,
		Dir:        s.folders.path(folderNumber),
		Logger:     s.log,
		Fatal:      s.cfg.Fatal,
		Damaged:    s.cfg.Damaged,
		CacheBytes: blockCacheBytes,
	})
	if err != nil {
		return l, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("reading the metadata state in %s: %w", s.folders.path(folderNumber), err),
				db.Close())
		}
	}()
	l.db = db
	if l.applied, err = readAppliedIndex(db); err != nil {
		return l, err
	}
	if l.image, err = image.Load(imageEntries(db)); err != nil {
		return l, err
	}
	if l.image.Index() != l.applied {
		return l, &store.CorruptError{Dir: s.folders.path(folderNumber), Cause: fmt.Errorf(
			"the image is of index %d, applied is %d", l.image.Index(), l.applied)}
	}
	if l.history, err = readHistory(db, l.image); err != nil {
		return l, err
	}
	l.tables, err = readCatalogTables(db)
	return l, err
}

// publishDB publishes a loaded database to readers.
func (s *State) publishDB(l loadedDB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db, s.tables = l.db, l.tables
	s.history.Store(&l.history)
	s.image.Store(l.image)
	s.applied.Store(l.applied)
}

// encodeAppliedIndex encodes the applied Raft index, prefixed with the metadata level. A build that
// does not support that level then refuses to open the database, or any snapshot of it.
func encodeAppliedIndex(level cluster.FeatureLevel, index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{byte(level)}, index)
}

func readAppliedIndex(r store.Reader) (uint64, error) {
	b, ok, err := r.Get(store.AppliedIndexKey())
	if err != nil || !ok {
		return 0, err
	}
	if len(b) > 0 && b[0] > byte(command.Level) {
		return 0, fmt.Errorf("%w: %w", ErrNewerFormat, &command.UnknownRecordError{Needs: cluster.FeatureLevel(b[0])})
	}
	if len(b) != 9 {
		return 0, fmt.Errorf("applied entry of %d bytes", len(b))
	}
	return binary.BigEndian.Uint64(b[1:]), nil
}

func imageEntries(r store.Reader) iter.Seq2[image.Entry, error] {
	return func(yield func(image.Entry, error) bool) {
		for e, err := range r.Scan(store.ImageRange()) {
			if err != nil {
				yield(image.Entry{}, err)
				return
			}
			if !yield(image.Entry{Key: store.TrimImageKeyPrefix(e.Key), Value: e.Value}, nil) {
				return
			}
		}
	}
}

func readCatalogTables(r store.Reader) (catalogTables, error) {
	t := catalogTables{
		summaries: map[cluster.TopicPartition]catalog.Summary{},
		deleted:   map[cluster.TopicID]catalog.DeletedTopic{},
	}
	for e, err := range r.Scan(store.SummaryRange()) {
		if err != nil {
			return t, err
		}
		tp, ok := store.ParseSummaryKey(e.Key)
		if !ok {
			return t, fmt.Errorf("key %x is no summary's", e.Key)
		}
		if t.summaries[tp], err = catalog.DecodeSummary(e.Value); err != nil {
			return t, fmt.Errorf("summary of %s: %w", tp, err)
		}
	}
	for e, err := range r.Scan(store.DeletedTopicRange()) {
		if err != nil {
			return t, err
		}
		topic, ok := store.ParseDeletedTopicKey(e.Key)
		if !ok {
			return t, fmt.Errorf("key %x is no deleted topic's", e.Key)
		}
		if t.deleted[topic], err = catalog.DecodeDeletedTopic(topic, e.Value); err != nil {
			return t, fmt.Errorf("deleted topic %s: %w", topic, err)
		}
	}
	return t, nil
}

// Image returns the latest image.
func (s *State) Image() *image.Image { return s.image.Load() }

// Applied is the index of the last command applied.
func (s *State) Applied() uint64 { return s.applied.Load() }

// Counts returns the current counters.
func (s *State) Counts() Counts {
	return Counts{
		Applied: s.counts.applied.Load(), Refused: s.counts.refused.Load(),
		Skipped: s.counts.skipped.Load(), Restores: s.counts.restores.Load(),
	}
}

func (s *State) currentDB() *store.DB {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db
}

// Checkpoint implements quorum.Machine. The checkpoint may also include commands after the returned index.
func (s *State) Checkpoint(dir string) (uint64, error) {
	if err := s.stopErr(); err != nil {
		return 0, err
	}
	applied, db := s.Applied(), s.currentDB()
	if err := db.Flush(); err != nil {
		return 0, fmt.Errorf("flushing the metadata state: %w", err)
	}
	if err := db.Checkpoint(dir); err != nil {
		return 0, fmt.Errorf("copying the metadata state: %w", err)
	}
	return applied, nil
}

// Restore implements quorum.Machine.
func (s *State) Restore(dir string) error {
	if err := s.stopErr(); err != nil {
		return err
	}
	n := s.highest + 1
	if err := s.folders.copyCheckpoint(n, dir); err != nil {
		return fmt.Errorf("restoring the metadata state: %w", err)
	}
	l, err := s.load(n)
	if errors.Is(err, ErrNewerFormat) {
		return s.stop(err) // fatal, because no later snapshot would be readable either
	}
	if err != nil {
		return err
	}
	if err := s.folders.setCurrentFolder(n); err != nil {
		return errors.Join(fmt.Errorf("restoring the metadata state: %w", err), l.db.Close())
	}
	before := s.Image()
	oldDB := s.db
	oldFolder := s.folders.path(s.live)
	oldTables := s.tables
	s.live, s.highest = n, n
	s.publishDB(l)
	s.counts.restores.Add(1)
	s.log.Info("metadata state restored", "folder", folderName(n), "applied", l.applied)
	s.closeAndRemoveReplacedDB(oldDB, oldFolder)
	if s.cfg.Applied != nil {
		c := Change{Image: l.image, Delta: image.Diff(before, l.image)}
		for tp := range oldTables.summaries {
			if _, ok := l.tables.summaries[tp]; !ok {
				c.Partitions = append(c.Partitions, tp)
			}
		}
		for tp := range l.tables.summaries {
			c.Partitions = append(c.Partitions, tp)
		}
		s.cfg.Applied(c)
	}
	return nil
}

// closeAndRemoveReplacedDB closes a replaced database once its readers have left, and removes it.
func (s *State) closeAndRemoveReplacedDB(db *store.DB, folder string) {
	s.retired.Go(func() {
		err := db.Close()
		if err == nil {
			err = s.cfg.FS.RemoveAll(folder)
		}
		if err != nil {
			s.log.Warn("a replaced metadata state could not be removed", "folder", folder, "err", err)
		}
	})
}

// Close waits for readers and closes the database; Apply must have ended. A
// second Close does nothing.
func (s *State) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	db := s.db
	s.mu.Unlock()
	err := db.Close()
	s.retired.Wait()
	return err
}

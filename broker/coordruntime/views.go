package coordruntime

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/store"
)

// ViewsConfig configures Views.
type ViewsConfig struct {
	FS     disk.FS
	Dir    string // created if missing; holds only the views' database
	Logger *slog.Logger
	// Fatal is called on an unrecoverable database error; see store.Config.Fatal.
	Fatal func(error)
}

// memTableBytes bounds Pebble's memtable, which grows on demand. It is large because the offset commits of many groups
// span the key space, so every flushed table must be merged with all others. A quarter of this size doubles the CPU
// time per commit (BenchmarkViewOfManyGroups).
const memTableBytes = 16 << 20

// Views are the views of all partitions, of all internal topics, in one
// database. They are a cache: a database that does not open, or turns out to be
// damaged, is replaced by an empty one, and the views are built again from the
// logs. Methods may be called from several goroutines at once.
type Views struct {
	cfg   ViewsConfig
	db    atomic.Pointer[store.DB] // nil: closed, or being replaced
	dirty atomic.Bool              // something was committed since the last sync
	// suspect is the damaged database that replaceDamaged will replace, or nil.
	suspect     atomic.Pointer[damagedDB]
	damageFound chan struct{} // capacity 1; signals that suspect is set

	mu     disk.Mutex // held over opening and replacing the database
	closed bool
}

// OpenViews opens or creates the views' database. It fails only if the directory is not writable, or disk space or file
// descriptors have run out.
func OpenViews(cfg ViewsConfig) (*Views, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	v := &Views{cfg: cfg, damageFound: make(chan struct{}, 1)}
	db, err := v.open()
	if err != nil && !disk.IsNoSpace(err) && !disk.IsOutOfDescriptors(err) {
		v.cfg.Logger.Warn("coordinators' views cannot be opened: they are built again from the logs",
			"dir", cfg.Dir, "err", err)
		db, err = v.createEmpty()
	}
	if err != nil {
		return nil, fmt.Errorf("coordinators' views: %w", err)
	}
	v.db.Store(db)
	return v, nil
}

func (v *Views) open() (*store.DB, error) {
	// Damage found during Open is reported after Open returns.
	var made atomic.Pointer[store.DB]
	var early atomic.Pointer[error]
	db, err := store.Open(store.Config{
		FS:            v.cfg.FS,
		Dir:           v.cfg.Dir,
		Logger:        v.cfg.Logger,
		Fatal:         v.cfg.Fatal,
		MemTableBytes: memTableBytes,
		Rebuildable:   true,
		Damaged: func(err error) {
			early.Store(&err)
			if db := made.Load(); db != nil {
				v.reportIfDamaged(db, err)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	made.Store(db)
	if err := early.Load(); err != nil {
		v.reportIfDamaged(db, *err)
	}
	return db, nil
}

// createEmpty replaces any existing database with an empty one.
func (v *Views) createEmpty() (*store.DB, error) {
	if err := v.cfg.FS.RemoveAll(v.cfg.Dir); err != nil {
		return nil, err
	}
	return v.open()
}

// currentDB returns the database, or store.ErrClosed if it is closed or being replaced.
func (v *Views) currentDB() (*store.DB, error) {
	db := v.db.Load()
	if db == nil {
		return nil, store.ErrClosed
	}
	return db, nil
}

// reportIfDamaged schedules a database's replacement if err shows that it is damaged. It may be
// called while the database is read.
func (v *Views) reportIfDamaged(bad *store.DB, err error) {
	var corrupt *store.CorruptError
	if !errors.As(err, &corrupt) || !v.suspect.CompareAndSwap(nil, &damagedDB{db: bad, err: err}) {
		return
	}
	chans.Signal(v.damageFound)
}

// damagedDB is a database that cannot be trusted, and why.
type damagedDB struct {
	db  *store.DB
	err error
}

// replaceDamaged replaces a damaged database with an empty one. It waits for current
// readers. Later users of the old database get store.ErrClosed and retry.
func (v *Views) replaceDamaged() {
	if v.suspect.Load() == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.suspect.Swap(nil)
	if s == nil || v.closed {
		return
	}
	switch live := v.db.Load(); live {
	case s.db:
		v.cfg.Logger.Warn("coordinators' views are damaged: they are built again from the logs",
			"dir", v.cfg.Dir, "err", s.err)
		v.db.Store(nil)
		if err := s.db.Close(); err != nil {
			v.cfg.Logger.Debug("damaged views did not close in order", "err", err)
		}
	case nil: // an earlier attempt failed
	default:
		return // the database has already been replaced
	}
	db, err := v.createEmpty()
	if err != nil {
		v.cfg.Logger.Error("coordinators' views cannot be begun again yet: nothing is coordinated here",
			"dir", v.cfg.Dir, "err", err)
		v.suspect.Store(s)
		return
	}
	v.db.Store(db)
}

// Sync makes the views durable.
func (v *Views) Sync() error {
	if !v.dirty.Swap(false) {
		return nil
	}
	db, err := v.currentDB()
	if err == nil {
		err = db.SyncCommitted()
	}
	switch {
	case errors.Is(err, store.ErrClosed):
		return nil // the database was replaced or cleanly closed
	case err != nil:
		v.dirty.Store(true)
	}
	return err
}

// Retain drops the views of the partitions for which keep is false. Call it while no
// runtime uses the views.
func (v *Views) Retain(keep func(cluster.TopicPartition) bool) error {
	db, err := v.currentDB()
	if err != nil {
		return err
	}
	var gone []cluster.TopicPartition
	for e, err := range db.Scan(store.ViewPositions()) {
		if err != nil {
			v.reportIfDamaged(db, err)
			return fmt.Errorf("coordinators' views: %w", err)
		}
		if tp, ok := store.ParseViewPositionKey(e.Key); ok && !keep(tp) {
			gone = append(gone, tp)
		}
	}
	for _, tp := range gone {
		if err := v.drop(tp); err != nil {
			return err
		}
	}
	return nil
}

// drop deletes a partition's view from the database.
func (v *Views) drop(tp cluster.TopicPartition) error {
	db, err := v.currentDB()
	if err != nil {
		return err
	}
	b := db.NewBatch()
	for _, r := range store.ViewRanges(tp) {
		b.DeleteRange(r)
	}
	return v.commit(b.WriteBatch)
}

// commit commits and closes a batch.
func (v *Views) commit(b *store.WriteBatch) error {
	err := b.Commit(store.NoSync)
	v.dirty.Store(true)
	return errors.Join(err, b.Close())
}

// Stats returns the database's statistics, or zero after Close.
func (v *Views) Stats() store.Stats {
	db, err := v.currentDB()
	if err != nil {
		return store.Stats{}
	}
	return db.Stats()
}

// Close makes the views durable and closes them. Runtimes must be closed before.
// It may be called more than once.
func (v *Views) Close() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	err := v.Sync()
	if db := v.db.Swap(nil); db != nil {
		err = errors.Join(err, db.Close())
	}
	return err
}

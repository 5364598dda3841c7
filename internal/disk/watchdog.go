package disk

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// WatchdogConfig configures a Watchdog.
type WatchdogConfig struct {
	// Dirs are the directories to watch. Each has a file named .lock.
	Dirs []string
	// Limit is how long a call may take before its directory counts as hung. A sync may take twelve times as long while
	// the directory's test writes succeed.
	Limit time.Duration
	// Prompt are folders within Dirs whose syncs never have a backlog, and so get no more than Limit.
	Prompt []string
	// Probing reports whether idle directories should get test writes, which detect a hang before it affects a client.
	Probing func() bool
	// Changed is called when a directory starts or stops hanging.
	Changed func(dir string, hung bool)
	// SpeedChanged is called when a directory becomes slow, with its mean sync, and with 0 when it recovers. That verdict
	// only informs operators: it has no effect on Condition.
	SpeedChanged func(dir string, slowMean time.Duration)
}

// Watchdog wraps a file system and notices calls that do not return. A call costs two
// atomic additions more, and takes no lock. It also times the syncs.
type Watchdog struct {
	FS
	cfg    WatchdogConfig
	dirs   []*watchedDir // a nested directory comes before its parent
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// watchedDir is the watchdog's state for one directory.
type watchedDir struct {
	name, dir string // the path as configured, and its cleaned form
	current   atomic.Pointer[callsBegunInTick]
	synced    atomic.Bool   // a sync has returned since the last tick
	probed    atomic.Bool   // a test write has reached the disk since the last tick
	probe     chan struct{} // unbuffered: the prober is idle when a send succeeds
	condition atomic.Int32
	blocks    atomic.Bool // calls other than syncs hang too
	syncs     syncTimes
	slowMean  atomic.Int64 // as in SyncStats
	overdue   atomic.Int64 // the age of a running sync that has outlasted Limit without a hang, or 0

	// Only the ticking goroutine uses the fields below.
	earlier []*callsBegunInTick // oldest first
	health  dirHealth
}

// callsBegunInTick counts the running calls that began between two ticks.
type callsBegunInTick struct {
	syncs, promptSyncs, others runningCalls
	age                        int // in ticks
}

func (c *callsBegunInTick) ended() bool {
	return c.syncs.Load() == 0 && c.promptSyncs.Load() == 0 && c.others.Load() == 0
}

// runningCalls counts calls of one kind.
type runningCalls struct{ atomic.Int64 }

// StartWatchdog wraps fs and starts watching its calls for hangs.
func StartWatchdog(fs FS, cfg WatchdogConfig) *Watchdog {
	ctx, cancel := context.WithCancel(context.Background())
	w := &Watchdog{FS: fs, cfg: cfg, cancel: cancel}
	for _, name := range cfg.Dirs {
		dir := path.Clean(name)
		if !slices.ContainsFunc(w.dirs, func(d *watchedDir) bool { return d.dir == dir }) {
			d := &watchedDir{
				name:   name,
				dir:    dir,
				probe:  make(chan struct{}),
				health: newDirHealth(),
			}
			d.current.Store(&callsBegunInTick{})
			w.dirs = append(w.dirs, d)
		}
	}
	slices.SortStableFunc(w.dirs, func(a, b *watchedDir) int { return len(b.dir) - len(a.dir) })
	for _, d := range w.dirs {
		w.wg.Go(func() { w.runProbes(d) })
	}
	w.wg.Go(func() { w.run(ctx) })
	w.wg.Go(func() { w.watchSpeed(ctx) })
	return w
}

func (w *Watchdog) run(ctx context.Context) {
	ticker := time.NewTicker(w.cfg.Limit / ticksUntilHung)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ticker.C:
			for _, d := range w.dirs {
				w.tick(d)
			}
		case <-ctx.Done():
		}
	}
	for _, d := range w.dirs {
		close(d.probe)
	}
}

func (w *Watchdog) tick(d *watchedDir) {
	wasHung := d.health.hung
	seen := d.endTick()
	d.condition.Store(int32(d.health.tick(seen)))
	d.blocks.Store(d.health.hung && seen.oldestOther > ticksUntilSlow)
	d.overdue.Store(int64(d.health.overdueTicks(seen)) * int64(w.cfg.Limit/ticksUntilHung))
	slow := d.slowMean.Load() > 0 // only further syncs can show that it has recovered
	if d.health.hung || seen.syncWaits() || (d.health.idle() && (slow || w.cfg.Probing())) {
		chans.Signal(d.probe)
	}
	if d.health.hung != wasHung {
		w.cfg.Changed(d.name, d.health.hung)
	}
}

// endTick ages the running calls by one tick, and returns what that tick has seen.
func (d *watchedDir) endTick() tickObservation {
	// The newest callsBegunInTick is kept even if it is empty: a call may be about to join it.
	d.earlier = slices.DeleteFunc(d.earlier, (*callsBegunInTick).ended)
	d.earlier = append(d.earlier, d.current.Swap(&callsBegunInTick{}))
	seen := tickObservation{synced: d.synced.Swap(false), probed: d.probed.Swap(false)}
	for _, c := range d.earlier {
		c.age++
		if c.syncs.Load() > 0 {
			seen.oldestSync = max(seen.oldestSync, c.age)
		}
		if c.promptSyncs.Load() > 0 {
			seen.oldestPromptSync = max(seen.oldestPromptSync, c.age)
		}
		if c.others.Load() > 0 {
			seen.oldestOther = max(seen.oldestOther, c.age)
		}
	}
	return seen
}

// runProbes tests a directory's disk on request. An error only means that the probe proves nothing: the directory's
// owner detects failures.
func (w *Watchdog) runProbes(d *watchedDir) {
	for range d.probe {
		if w.writeToLockFile(d.dir) == nil {
			d.probed.Store(true)
		}
	}
}

// writeToLockFile rewrites the lock file's first byte, which needs no free space, and syncs it. Without the write, the
// sync could return although the disk hangs.
func (w *Watchdog) writeToLockFile(dir string) error {
	f, err := w.Open(path.Join(dir, ".lock"))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	first := []byte{'\n'} // for an empty file
	if _, err := f.ReadAt(first, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	_, err = f.WriteAt(first, 0)
	return errors.Join(err, f.SyncData())
}

// Condition returns the worst condition among the watched directories.
func (w *Watchdog) Condition() (worst cluster.Condition) {
	for _, d := range w.dirs {
		worst = max(worst, cluster.Condition(d.condition.Load()))
	}
	return worst
}

// HungDirs returns the directories that hang.
func (w *Watchdog) HungDirs() (dirs []string) {
	for _, d := range w.dirs {
		if cluster.Condition(d.condition.Load()) == cluster.Unhealthy {
			dirs = append(dirs, d.name)
		}
	}
	return dirs
}

// Blocks reports whether the directory that contains name hangs on calls other than syncs. If only syncs hang, writes
// to the page cache often still succeed.
func (w *Watchdog) Blocks(name string) bool {
	d := w.dirOf(name)
	return d != nil && d.blocks.Load()
}

// Close ends the watching. It waits for a probe that hangs.
func (w *Watchdog) Close() {
	w.cancel()
	w.wg.Wait()
}

// dirOf returns the watched directory of a name, or nil.
func (w *Watchdog) dirOf(name string) *watchedDir {
	name = path.Clean(name)
	for _, d := range w.dirs {
		if rest, ok := strings.CutPrefix(name, d.dir); (ok && (rest == "" || rest[0] == '/')) ||
			(d.dir == "." && !path.IsAbs(name)) {
			return d
		}
	}
	return nil
}

// isPrompt reports whether a folder is one of WatchdogConfig.Prompt.
func (w *Watchdog) isPrompt(folder string) bool {
	return slices.ContainsFunc(w.cfg.Prompt, func(prompt string) bool { return path.Clean(prompt) == path.Clean(folder) })
}

// beginCall counts a call other than a sync as running until end. d may be nil.
func (d *watchedDir) beginCall() *runningCalls {
	if d == nil {
		return nil
	}
	return d.current.Load().others.begin()
}

// beginSync counts a sync as running until end. d may be nil.
func (d *watchedDir) beginSync(prompt bool) *runningCalls {
	if d == nil {
		return nil
	}
	if prompt {
		return d.current.Load().promptSyncs.begin()
	}
	return d.current.Load().syncs.begin()
}

func (r *runningCalls) begin() *runningCalls {
	r.Add(1)
	return r
}

func (r *runningCalls) end() {
	if r != nil {
		r.Add(-1)
	}
}

package disk

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"strandline/internal/chans"
)

// A directory becomes slow after periodsUntilChange slow periods in a row, and recovers after as many fast ones. So one
// sync of seconds, or a pause of the process, changes nothing. Periods without a sync do not count.
const (
	syncPeriod         = 10 * time.Second
	slowSyncMean       = 100 * time.Millisecond // a period is slow if its syncs take this long on average
	periodsUntilChange = 3
	idlePeriodsMax     = 6 // a longer time without a sync ends a row of periods
)

// syncBounds are the upper bounds of the histogram's buckets, in seconds.
var syncBounds = [...]float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// SyncStats describes the syncs of one watched directory since the start.
type SyncStats struct {
	Dir   string
	Count uint64
	Total time.Duration
	// AtMost counts the syncs that took at most each number of seconds.
	AtMost map[float64]uint64
	// SlowMean is the mean sync of the latest slow period, or the age of an overdue sync. It is 0 unless the directory is slow.
	SlowMean time.Duration
}

// syncTimes is a histogram that takes no lock.
type syncTimes struct {
	buckets [len(syncBounds) + 1]atomic.Uint64
	total   atomic.Int64
}

func (s *syncTimes) count() (n uint64) {
	for i := range s.buckets {
		n += s.buckets[i].Load()
	}
	return n
}

// recordSync counts a sync that has just returned. d may be nil.
func (d *watchedDir) recordSync(began time.Time) {
	if d == nil {
		return
	}
	took := time.Since(began)
	bucket, _ := slices.BinarySearch(syncBounds[:], took.Seconds())
	d.syncs.total.Add(int64(took))
	d.syncs.buckets[bucket].Add(1)
}

// Syncs returns the statistics of each watched directory, without touching a disk.
func (w *Watchdog) Syncs() (all []SyncStats) {
	for _, d := range w.dirs {
		stats := SyncStats{
			Dir:      d.name,
			Total:    time.Duration(d.syncs.total.Load()),
			AtMost:   map[float64]uint64{},
			SlowMean: time.Duration(d.slowMean.Load()),
		}
		for i, bound := range syncBounds {
			stats.Count += d.syncs.buckets[i].Load()
			stats.AtMost[bound] = stats.Count
		}
		stats.Count += d.syncs.buckets[len(syncBounds)].Load()
		all = append(all, stats)
	}
	return all
}

// dirSpeed decides whether a directory is slow. It does no I/O.
type dirSpeed struct {
	slowMean time.Duration // as in SyncStats
	contrary int           // periods in a row that contradict the verdict
	idle     int           // periods in a row without a sync
	// The number and the time of all syncs before the current period.
	count uint64
	total time.Duration
}

func (d *dirSpeed) slow() bool { return d.slowMean > 0 }

// endPeriod takes the number and the time of all syncs so far.
func (d *dirSpeed) endPeriod(count uint64, total time.Duration) {
	if count == d.count {
		d.idle++
		if d.idle > idlePeriodsMax {
			d.contrary = 0
		}
		return
	}
	slowMean := (total - d.total) / time.Duration(count-d.count)
	if slowMean < slowSyncMean {
		slowMean = 0
	}
	d.count = count
	d.total = total
	d.idle = 0
	d.contrary++
	if agrees := (slowMean > 0) == d.slow(); agrees || d.contrary == periodsUntilChange {
		d.slowMean = slowMean
		d.contrary = 0
	}
}

// noteOverdue makes the directory slow at once if a sync has outlasted the limit of a hang. The periods count only
// syncs that have returned, so nothing else would tell the operator what clients wait for.
func (d *dirSpeed) noteOverdue(age time.Duration) {
	if age > 0 {
		d.slowMean = max(d.slowMean, age)
		d.contrary = 0
	}
}

// watchSpeed judges each period's syncs. It has its own goroutine, so that a log line that blocks on the disk cannot
// hide a hang.
func (w *Watchdog) watchSpeed(ctx context.Context) {
	speeds := make([]dirSpeed, len(w.dirs))
	for chans.Sleep(ctx, syncPeriod) {
		for i, d := range w.dirs {
			speed := &speeds[i]
			wasSlow := speed.slow()
			speed.endPeriod(d.syncs.count(), time.Duration(d.syncs.total.Load()))
			speed.noteOverdue(time.Duration(d.overdue.Load()))
			d.slowMean.Store(int64(speed.slowMean))
			if speed.slow() != wasSlow {
				w.cfg.SpeedChanged(d.name, speed.slowMean)
			}
		}
	}
}

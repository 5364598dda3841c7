package disk

import "strandline/internal/cluster"

// The watchdog counts time in its own ticks, so a paused process does not look like a hung disk.
const (
	ticksUntilHung = 20 // ticks in WatchdogConfig.Limit; an older call counts as hung
	// syncTicksMax is the age at which a sync counts as hung although probes return.
	syncTicksMax         = 12 * ticksUntilHung
	ticksUntilSlow       = 4 // a call that has run for this many ticks is slow
	syncTicksBeforeProbe = 2 // a directory is probed while one of its syncs is this old
	idleTicksBeforeProbe = 4 // ticks without a sync before a directory is probed
	// ticks without a stalled call until a hang is over; long enough for the next probe to count as stalled
	ticksUntilRecovered = 7
	ticksUntilHealthy   = 12 // ticks without a slow call until the directory is no longer cluster.Degraded
)

// tickObservation is what one tick has seen of a directory.
type tickObservation struct {
	// The ages in ticks of the oldest running calls of each kind, or 0: syncs that may have a backlog, syncs in
	// WatchdogConfig.Prompt, and all other calls.
	oldestSync, oldestPromptSync, oldestOther int

	synced bool // a file's sync has returned
	probed bool // a test write has reached the disk
}

// syncWaits reports whether a sync has run for so long that a probe must show whether the disk still works.
func (o tickObservation) syncWaits() bool { return o.oldestSync >= syncTicksBeforeProbe }

// dirHealth derives a directory's condition from the ages of its calls. It does no I/O.
type dirHealth struct {
	hung bool
	// The ticks since a slow call was running, since a stalled one was, since a sync returned, and since a probe did.
	sinceSlow, sinceStalled, sinceSync, sinceProbe int
}

func newDirHealth() dirHealth { return dirHealth{sinceSlow: ticksUntilHealthy} }

// tick returns the directory's condition after one more tick.
func (d *dirHealth) tick(seen tickObservation) cluster.Condition {
	d.sinceSync = ticksSince(seen.synced, d.sinceSync)
	d.sinceProbe = ticksSince(seen.probed, d.sinceProbe)
	d.sinceSlow = ticksSince(max(seen.oldestSync, seen.oldestPromptSync, seen.oldestOther) > ticksUntilSlow, d.sinceSlow)
	stall := d.stallTicks(seen)
	d.sinceStalled = ticksSince(stall > ticksUntilSlow, d.sinceStalled)
	d.hung = stall > ticksUntilHung || (d.hung && d.sinceStalled < ticksUntilRecovered)
	switch {
	case d.hung:
		return cluster.Unhealthy
	case d.sinceSlow < ticksUntilHealthy:
		return cluster.Degraded
	}
	return cluster.Healthy
}

// stallTicks returns how long a call has waited without a sign that the disk works.
//
// A sound disk needs tens of seconds to sync a log's backlog. If that counted as a hang, one fast producer would make
// every replica drop its lease at once. So a sync's wait counts only from the latest probe. Other syncs are no such
// sign, because the sync of an unchanged file can return while the disk hangs.
func (d *dirHealth) stallTicks(seen tickObservation) int {
	syncStall := seen.oldestSync
	if syncStall <= syncTicksMax {
		syncStall = min(syncStall, d.sinceProbe)
	}
	return max(syncStall, seen.oldestPromptSync, seen.oldestOther)
}

// overdueTicks returns the age of a sync that would count as hung if the probes did not return, or 0.
func (d *dirHealth) overdueTicks(seen tickObservation) int {
	if d.hung || seen.oldestSync <= ticksUntilHung {
		return 0
	}
	return seen.oldestSync
}

// idle reports whether the directory has gone without a sync for long enough to be probed.
func (d *dirHealth) idle() bool { return d.sinceSync >= idleTicksBeforeProbe }

// ticksSince advances the count of ticks since an event, which may have happened in this tick.
func ticksSince(happened bool, ticks int) int {
	if happened {
		return 0
	}
	return ticks + 1
}

package clocks

import "time"

// Tolerance is how far two wall clocks may differ and still count as the same.
const Tolerance = 5 * time.Minute

// Instant is what a wall clock showed when this process had run for some time.
type Instant struct {
	Wall time.Time
	// Uptime is by this process's monotonic clock, which stands still while the machine is suspended.
	Uptime time.Duration
}

// origin is what a wall clock showed at uptime 0, if it has not jumped since. It stays the same as time passes, so
// clocks that were read at different times can be compared by it.
type origin struct{ wall time.Time }

func (i Instant) origin() origin { return origin{i.Wall.Round(0).Add(-i.Uptime)} }

func (o origin) at(uptime time.Duration) time.Time { return o.wall.Add(uptime) }
func (o origin) known() bool                       { return !o.wall.IsZero() }
func (o origin) sub(other origin) time.Duration    { return o.wall.Sub(other.wall) }
func (o origin) compare(other origin) int          { return o.wall.Compare(other.wall) }
func (o origin) near(other origin) bool            { return o.sub(other).Abs() <= Tolerance }

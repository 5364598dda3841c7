package move

import (
	"context"
	"fmt"

	"strandline/tiering/backup"
)

// copyBackups copies the snapshots and group offsets. A series is finished once the newest object of some listing is
// copied. The last listing must show only finished series, because a listing may miss objects that are being replaced.
func (c *copier) copyBackups(ctx context.Context, b *batch) (err error) {
	if b.to.sizes, err = b.to.list(ctx, backup.Prefix(b.to.layout)); err != nil {
		return err
	}
	finished := map[string]bool{}
	isFinished := func(name string) bool { return finished[b.from.seriesOf(name)] }
	for attempt := range listingsMax {
		listed, err := b.from.list(ctx, backup.Prefix(b.from.layout))
		if err != nil {
			return err
		}
		newest := map[string]string{}
		for name := range listed.All() {
			if !isFinished(name) {
				newest[b.from.seriesOf(name)] = name
			}
		}
		if len(newest) == 0 && attempt > 0 {
			return nil
		}
		if err := c.copyListed(ctx, b, listed, isFinished); err != nil {
			return err
		}
		for series, name := range newest {
			finished[series] = has(listed, name)
		}
	}
	return fmt.Errorf("%s: %w", backup.Prefix(b.from.layout), ErrSourceTooBusy)
}

// seriesOf identifies the series of a backup object. Any other object is a series of its own.
func (s storeListing) seriesOf(name string) string {
	if n, ok := backup.ParseKey(s.layout, s.key(name)); ok {
		return n.SeriesPrefix(s.layout)
	}
	return name
}

package consume

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
)

// damageCheckInterval is how often a worker without records looks for the cause.
const damageCheckInterval = 5 * time.Second

// damageChecks finds the damaged batch at which a share group has stopped. kgo does not report the offset of
// such a ShareFetch, so a plain Fetch has to ask.
type damageChecks struct {
	last time.Time
	// reads has the latest check of each partition. An offset is read once, because it may come from the tier.
	reads map[int32]checkedRead
}

type checkedRead struct {
	offset int64
	damage error // nil if the offset is sound
}

// findDamage checks the group's start offset in each partition that has unfinished records. It returns the damage that
// it finds for the first time, and all that still stops the group.
func (w *shareWorker) findDamage(ctx context.Context) (fresh, all error) {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	w.damage.last = time.Now()
	starts := w.cl.FetchShareStartOffsets(ctx, w.share)[w.share]
	for p, start := range starts.Fetched[w.topic] {
		if start.Err != nil || start.At < 0 || starts.Lag[w.topic][p] <= 0 {
			continue
		}
		if read, checked := w.damage.reads[p]; !checked || read.offset != start.At {
			fresh = errors.Join(fresh, w.checkRead(ctx, p, start.At))
		}
		all = errors.Join(all, w.damage.reads[p].damage)
	}
	return fresh, all
}

// checkRead reads one offset, and returns its damage. After any other failure, a later check reads it again.
func (w *shareWorker) checkRead(ctx context.Context, partition int32, offset int64) error {
	delete(w.damage.reads, partition)
	topics, err := w.cl.Admin().ListTopicsWithInternal(ctx, w.topic)
	if err != nil {
		return nil
	}
	fetched, _ := fetchOnce(ctx, w.cl.Connection, topics[w.topic], partition, offset, w.isolation)
	switch {
	case fetched.Err == nil:
		w.damage.reads[partition] = checkedRead{offset: offset}
	case errors.Is(fetched.Err, kerr.CorruptMessage):
		w.damage.reads[partition] = checkedRead{offset, damageError(partition, offset)}
	}
	return w.damage.reads[partition].damage
}

// warnOfDamage says once where the group has stopped. The worker goes on, because the batch may be healed.
func (w *shareWorker) warnOfDamage(ctx context.Context, idle time.Duration) {
	if min(idle, time.Since(w.damage.last)) < damageCheckInterval {
		return
	}
	if fresh, _ := w.findDamage(ctx); fresh != nil {
		w.Notef("warning: %s", client.ExplainError(fresh))
	}
}

package topic

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
)

// await polls until the copies are complete. It gives up once they have made no
// progress for --timeout.
func (r *resize) await(ctx context.Context) error {
	ctx, cancel := r.waitLimit(ctx)
	defer cancel()
	bar := progress.Start(os.Stderr, "partition", 0)
	defer bar.Stop()
	r.Stderr = bar
	pending, began := r.pending(), time.Now()
	total, copying := len(pending), newCopying(pending, began)
	defer r.NoteIfSlow("the copies of " + output.Counted(int64(total), "partition") + "; they continue if this command is interrupted")()
	incomplete := func(why string) error {
		return &client.ExplainedError{Err: fmt.Errorf("%s; the copies of %s are NOT complete%s. The cluster keeps at it, and the same command waits again",
			why, output.Counted(int64(len(pending)), "partition"), r.obstacle(pending))}
	}
	for len(pending) > 0 {
		if time.Since(copying.advanced) > r.Timeout {
			return incomplete(fmt.Sprintf("%s: no progress for %s", kerr.RequestTimedOut.Message, r.Timeout))
		}
		if !client.Pause(ctx, min(max(time.Since(began)/10, 100*time.Millisecond), time.Second)) {
			return incomplete(client.Explain(ctx.Err()))
		}
		err := r.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
			latest, err := readLayout(ctx, conn)
			if err != nil {
				return err
			}
			r.last = latest
			pending = r.pending()
			missing := copying.observe(pending, r.sizes(ctx, conn.Admin(), pending), time.Now())
			bar.Items.Store(int64(max(0, total-len(pending))))
			bar.Total.Store(max(bar.Total.Load(), missing))
			bar.Bytes.Store(bar.Total.Load() - missing)
			return nil
		})
		if err != nil {
			return incomplete(client.Explain(err))
		}
	}
	return r.checkOutcome()
}

// pending returns the partitions that are assigned the wanted replicas, but are not fully in sync.
// That includes a partition that this run had no need to change.
func (r *resize) pending() []*placed {
	return slices.DeleteFunc(slices.Clone(r.last.partitions), func(p *placed) bool { return !r.covers(p) || !r.fits(p) || p.complete() })
}

// obstacle names one reason why partitions are pending, as the end of a sentence.
func (r *resize) obstacle(pending []*placed) (why string) {
	for _, p := range pending {
		for _, id := range p.lagging() {
			if _, runs := r.last.racks[id]; !runs {
				return fmt.Sprintf(": broker %d does not run", id)
			}
			why = fmt.Sprintf(": broker %d is not in sync for %s-%d", id, p.topic, p.partition)
		}
		if p.leader < 0 {
			return fmt.Sprintf(": %s-%d has no leader", p.topic, p.partition)
		}
	}
	return why
}

// checkOutcome fails if another client has undone the change during the wait.
func (r *resize) checkOutcome() error {
	if !r.all && !slices.ContainsFunc(r.last.partitions, r.covers) {
		return client.TopicError(r.name, kerr.UnknownTopicOrPartition)
	}
	refused := r.failed.Err() != nil // refused partitions also have the wrong factor, but are already reported
	for _, p := range r.last.partitions {
		if r.covers(p) && !r.fits(p) && (!refused || r.moved[partitionName{p.topic, p.partition}]) {
			r.failed.Add(p.topic, p.partition, fmt.Errorf("another change has left it with %s; run the command again", output.Counted(int64(len(p.replicas)), "replica")))
		}
	}
	return nil
}

// replicaName is a partition on one broker.
type replicaName struct {
	partitionName
	broker int32
}

// replicaSizesTimeout is how long a poll waits for the brokers' sizes.
const sizesMax = 3 * time.Second

// sizes returns the bytes of the partitions' replicas, from the brokers that answer.
func (r *resize) sizes(ctx context.Context, adm *kadm.Client, partitions []*placed) map[replicaName]int64 {
	if len(partitions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(sizesMax, r.Timeout/2))
	defer cancel()
	var set kadm.TopicsSet
	for _, p := range partitions {
		set.Add(p.topic, p.partition)
	}
	dirs, _ := adm.DescribeAllLogDirs(ctx, set)
	sizes := map[replicaName]int64{}
	dirs.Each(func(d kadm.DescribedLogDir) {
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			sizes[replicaName{partitionName{p.Topic, p.Partition}, p.Broker}] += p.Size
		})
	})
	return sizes
}

// copying tells when the copies last made progress: fewer replicas lag than ever
// before, or the size of a lagging replica has changed.
type copying struct {
	advanced time.Time
	fewest   int
	sizes    map[replicaName]int64
}

func newCopying(pending []*placed, now time.Time) *copying {
	c := &copying{advanced: now, sizes: map[replicaName]int64{}}
	for _, p := range pending {
		c.fewest += len(p.lagging())
	}
	return c
}

// observe records the result of one poll. It returns the bytes that lagging replicas lack beside their
// leaders. That is an upper limit, since tiered segments are not copied.
func (c *copying) observe(pending []*placed, sizes map[replicaName]int64, now time.Time) (missing int64) {
	lagging := 0
	for _, p := range pending {
		name := partitionName{p.topic, p.partition}
		for _, id := range p.lagging() {
			lagging++
			replica := replicaName{name, id}
			if size, known := sizes[replica]; known && size != c.sizes[replica] {
				c.sizes[replica], c.advanced = size, now
			}
			missing += max(0, sizes[replicaName{name, p.leader}]-c.sizes[replica])
		}
	}
	if lagging < c.fewest {
		c.fewest, c.advanced = lagging, now
	}
	return missing
}

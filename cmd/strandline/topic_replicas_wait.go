package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// await polls until no awaited partition is moving. It gives up once a move has
// lacked a broker for --timeout.
func (r *resize) await(ctx context.Context) error {
	ctx, cancel := r.waitLimit(ctx)
	defer cancel()
	bar := startProgress(os.Stderr, "partition", 0)
	defer bar.stop()
	r.stderr = bar
	defer r.noteIfSlow("the copies of " + counted(int64(len(r.awaited)), "partition") + "; they continue if this command is interrupted")()
	began := time.Now()
	for unblocked := began; ; {
		moving, blocked := r.pending()
		if bar.items.Store(int64(len(r.awaited) - moving)); moving == 0 {
			r.checkOutcome()
			return nil
		}
		incomplete := func(why string) error {
			return &serverError{fmt.Errorf("%s; the copies of %s are NOT complete. The cluster keeps at it, and the same command waits again", why, counted(int64(moving), "partition"))}
		}
		if blocked == "" {
			unblocked = time.Now()
		}
		if time.Since(unblocked) > r.timeout {
			return incomplete(kerr.RequestTimedOut.Message + ": " + blocked)
		}
		if !pause(ctx, min(max(time.Since(began)/10, 100*time.Millisecond), time.Second)) {
			return incomplete(explain(ctx.Err()))
		}
		err := r.withConn(ctx, func(ctx context.Context, conn *connection) (err error) {
			if r.last, err = readLayout(ctx, conn); err == nil && terminalColumns(os.Stderr) > 0 {
				r.measure(ctx, conn.admin(), bar)
			}
			return err
		})
		if err != nil {
			return incomplete(explain(err))
		}
	}
}

// pending counts the awaited partitions that are moving, and names one obstacle.
func (r *resize) pending() (moving int, blocked string) {
	for _, p := range r.last.partitions {
		if !p.moving || !r.awaited[partitionName{p.topic, p.partition}] {
			continue
		}
		moving++
		if p.leader < 0 {
			blocked = fmt.Sprintf("%s-%d has no leader", p.topic, p.partition)
		}
		for _, id := range p.replicas {
			if _, runs := r.last.racks[id]; !runs {
				blocked = fmt.Sprintf("broker %d does not run", id)
			}
		}
	}
	return moving, blocked
}

// checkOutcome notices moves that another client has cancelled or replaced.
func (r *resize) checkOutcome() {
	for _, p := range r.last.partitions {
		if r.awaited[partitionName{p.topic, p.partition}] && !r.fits(p) {
			r.failed.add(p.topic, p.partition, fmt.Errorf("the move was cancelled or replaced, which left %s", counted(int64(len(p.replicas)), "replica")))
		}
	}
}

// measure sets the bar from the bytes that new replicas lack beside their leaders.
// That is an upper limit, since tiered segments are not copied.
func (r *resize) measure(ctx context.Context, adm *kadm.Client, bar *progress) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	dirs, err := adm.DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return
	}
	var missing int64
	for _, p := range r.last.partitions {
		if !p.moving || !r.covers(p) {
			continue
		}
		source, _ := dirs[p.leader].LookupPartition(p.topic, p.partition)
		for _, id := range p.replicas {
			if target, _ := dirs[id].LookupPartition(p.topic, p.partition); !slices.Contains(p.isr, id) {
				missing += max(0, source.Size-target.Size)
			}
		}
	}
	total := max(bar.total.Load(), missing)
	bar.total.Store(total)
	bar.bytes.Store(total - missing)
}

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/flush"
)

const (
	// retentionCheck is the default of log.retention.check.interval.ms. Only such a check removes local copies. Without
	// a flush, an earlier one must seal them.
	retentionCheck = 5 * time.Minute
	// waitMargin is the time that the default wait allows for uploads.
	waitMargin       = time.Minute
	waitPollInterval = 500 * time.Millisecond
)

// replay reads the topic again, once its local copies have gone. If some stay, it measures all the same, and fails.
func (r *run) replay(ctx context.Context, w *written) error {
	wait, err := r.flush(ctx)
	if err != nil {
		return err
	}
	tierEnds, err := r.awaitLocalRemoval(ctx, w.ends, wait)
	if err != nil {
		return err
	}
	if err := r.readAgain(ctx, w); err != nil {
		return err
	}
	// A new leader may have had more on its disk.
	localStarts, err := r.listOffsets(ctx, (*kadm.Client).ListLocalLogStartOffsets)
	if err != nil {
		return err
	}
	replay := r.result.Replay
	replay.TierRecords = recordsBelow(localStarts, tierEnds)
	if local := replay.Records - replay.TierRecords; local > 0 {
		return fmt.Errorf("%d records were still on the leaders' disks, so the replay has not measured the tier alone; "+
			"if log.retention.check.interval.ms or the local retention is above %s, raise --replay-wait", local, wait)
	}
	return nil
}

// recordsBelow counts the records that are below both offsets of their partition.
func recordsBelow(a, b []int64) (records int64) {
	for p := range a {
		records += max(0, min(a[p], b[p]))
	}
	return records
}

// flush uploads the topic if it may, and returns how long to wait for the local copies to go.
func (r *run) flush(ctx context.Context) (time.Duration, error) {
	wait := cmp.Or(r.ReplayWait, retentionCheck+waitMargin)
	path := flush.Path + "?" + url.Values{"run": {cluster.NewUUID().String()}, "topic": {r.Topic}}.Encode()
	var uploaded int64
	noted := false
	for moved := time.Now(); ; {
		var progress flush.Progress
		err := r.flags.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
			return conn.RequestAction(ctx, conn.SeedBrokers()[0], path, &progress)
		})
		switch {
		case ctx.Err() != nil:
			return 0, ctx.Err()
		case err != nil:
			r.flags.Notef(
				"%s; waiting until the brokers have sealed, uploaded and removed the local copies, which takes up to ten minutes by default",
				whyNoFlush(err),
			)
			return cmp.Or(r.ReplayWait, 2*retentionCheck+waitMargin), nil
		case progress.Done:
			r.flags.Notef(
				"the topic is flushed; waiting until the brokers have removed the local copies, which takes up to five minutes by default",
			)
			return wait, nil
		case progress.Bytes != uploaded:
			uploaded, moved = progress.Bytes, time.Now()
		case time.Since(moved) > max(wait, r.flags.Timeout): // only whole segments count, and one can take minutes
			return 0, fmt.Errorf("the flush has uploaded no segment for %s: %s; see `%s`, or raise --replay-wait",
				time.Since(moved).Round(time.Second), progress.Waiting, r.flags.Command("tier status"))
		case time.Since(moved) > r.flags.WaitNoticeDelay() && !noted:
			noted = true
			r.flags.Notef("waiting up to %s for the flush: %s", max(wait, r.flags.Timeout), progress.Waiting)
		}
		chans.Sleep(ctx, waitPollInterval)
	}
}

func whyNoFlush(err error) string {
	switch {
	case client.IsAuthorizationError(err):
		return "a flush needs Alter on the cluster"
	case errors.Is(err, client.ErrActionUnknown), errors.Is(err, kerr.UnknownServerError):
		return "this cluster has no flush"
	}
	return "the flush failed (" + client.DescribeError(err) + ")"
}

// awaitLocalRemoval returns the local log start offsets once they are at the ends, or have stood still for the wait.
func (r *run) awaitLocalRemoval(ctx context.Context, ends []int64, wait time.Duration) ([]int64, error) {
	all := recordsBelow(ends, ends)
	show, hide := r.progress(all * r.RecordBytes)
	defer hide()
	var gone int64
	for moved := time.Now(); ; chans.Sleep(ctx, min(time.Since(moved)/10+waitPollInterval, 5*time.Second)) {
		starts, err := r.listOffsets(ctx, (*kadm.Client).ListLocalLogStartOffsets)
		if err != nil {
			return nil, err
		}
		if now := recordsBelow(starts, ends); now > gone {
			gone, moved = now, time.Now()
			show(gone, gone*r.RecordBytes)
		}
		if gone == all || time.Since(moved) > wait {
			return starts, nil
		}
	}
}

func (r *run) readAgain(ctx context.Context, w *written) error {
	r.flags.FetchFromLeaders() // a follower may still have its local copy
	ctx, reader, err := r.newReader(ctx)
	if err != nil {
		return err
	}
	defer reader.conn.Shutdown()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	reader.until.Store(w)
	defer r.watch(
		ctx,
		fail,
		r.result.Write.Bytes,
		flow{"replayed", "tier status", reader.arrived.Load, reader.expected},
	)()
	cpuIsBusy := watchCPU()
	start := time.Now()
	reader.assign()
	err = reader.read(ctx, start)

	deliverable := r.result.Write.Records - reader.checker.faults.Missing
	figures := reader.meter.figures(Load{RecordBytes: r.RecordBytes}, deliverable, time.Since(start))
	figures.Latency = nil // the records are old
	r.result.Replay = &Replay{Reading: Reading{figures, reader.checker.faults}, FirstRecordMs: millis(reader.meter.first)}
	r.result.CPULimited = r.result.CPULimited || cpuIsBusy()
	err = cmp.Or(err, reader.checker.faults.err("replay"))
	r.result.Verified = err == nil
	return err
}

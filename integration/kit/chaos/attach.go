package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/tier"
	"strandline/integration/kit/history"
	"strandline/tiering/recovery"
)

// frozenTopic is attached as of a time in the plans that freeze one.
const frozenTopic = "table"

// attachSteps are the steps of an attachment at which a Hold can wait, in their order.
var attachSteps = []string{"recovery.attach.created", "recovery.attach.partition", "recovery.attach.restored"}

// Attachable is a Cluster to whose store another can attach. It records the events Listed and Uploaded.
type Attachable interface {
	Losable
	// Attached returns a cluster that follows the store at an interval. It records the events Adopted and StoreTouched.
	Attached(plan Plan, interval time.Duration) Attachment
}

// Attachment is a Cluster that reads another's store.
type Attachment interface {
	Cluster
	// CaughtUp returns a topic's end. It fails while a node's list of a followed topic differs from the newest
	// manifest's.
	CaughtUp(topic string) (end int64, _ error)
}

// NewAttachPlan returns the plan of a seed for RunAttach. It describes the source.
func NewAttachPlan(seed uint64) Plan {
	p := NewLossPlan(seed)
	p.Attached = true
	p.Nodes, p.Voters = 3, 3
	p.RecoveryTimeout = 2 * time.Minute
	return p
}

// freezes reports whether frozenTopic is attached as of a time. The source then has a recovery window, so no reader
// misses an object.
func (p Plan) freezes() bool { return p.Attached && p.Seed%4 == 2 }

// attachScenarios are played by the source and by the attached cluster.
var attachScenarios = slices.Concat(mirrorScenarios, slices.Repeat([]func(episode){episode.loseStore}, 4))

// loseStore keeps all nodes from the store for longer than the source keeps a replaced object.
func (e episode) loseStore() {
	e.strike(Fault{Kind: pick(e.rng, StoreDown, StoreFlaky)}, e.nodes...)
	e.outlastSession()
	e.mix()
}

func (r *run) playAttachEpisode(number int) {
	rng := r.plan.rand(100 + number)
	pick(rng, attachScenarios...)(episode{r, rng, pick(rng, r.partitions...)})
	r.heal(rng)
	r.settle()
}

// RunAttach attaches a cluster to the store of a source under load, while faults strike both. The source then loses all
// its machines, is recovered, and goes on. The recorder gets the attached cluster's history.
func RunAttach(plan Plan, cluster Attachable, recorder *history.Recorder) {
	// The source's own rules do not hold across retention and a loss. The other plans check them.
	var sourceHistory history.Recorder
	defer reportSource(&sourceHistory, recorder)
	source := newRun(plan, cluster, &sourceHistory)
	defer source.admin.close()
	if !source.prepare() {
		return
	}
	rng, own := plan.rand(17), plan
	own.Seed, own.Transactions = ^plan.Seed, false
	own.Nodes = pick[int32](rng, 3, 3, 4)
	attached := cluster.Attached(own, pick(rng, 200*time.Millisecond, time.Second, 3*time.Second))
	r := newRun(own, attached, recorder)
	defer r.admin.close()

	var sourceRests atomic.Bool
	together(func() {
		defer sourceRests.Store(true)
		source.loseAndGoOn(cluster)
	}, func() {
		time.Sleep(upTo(rng, 10*time.Second))
		if r.attach(rng, plan.freezes()) {
			r.followUntil(&sourceRests)
		}
	})
	if r.stuck {
		return
	}
	for _, t := range plan.topics() {
		w := &worker{client: r.admin, run: r, p: r.named(t.name)}
		r.await("auditing "+t.name, func() error { return w.auditAttached(attached) })
	}
}

// reportSource passes on the outcomes of the source's transactions, its faults, and whatever has cut its work short.
func reportSource(source, to *history.Recorder) {
	for _, e := range source.Events() {
		switch e.Kind {
		case history.TxnCommitSent, history.TxnCommitted, history.TxnAborted:
			to.Add(e)
		case history.Note, history.Stuck:
			to.Addf(e.Kind, "source, at %s: %s %s", e.At.Format("15:04:05.000"), e.Partition, e.Text)
		default:
		}
	}
}

// loseAndGoOn is the life of a source. It ends once the recovered cluster has uploaded new records.
func (r *run) loseAndGoOn(cluster Losable) {
	r.loseAll(cluster)
	if r.stuck {
		return
	}
	rng := r.plan.rand(11)
	next := newRun(r.plan, cluster.Successor(r.plan, r.history), r.history)
	defer next.admin.close()
	next.transactions.Store(r.transactions.Load())
	next.addNodes(r.plan.Nodes)
	next.heal(rng)
	if !next.recoverWithKills(rng) {
		return
	}
	next.await("resuming", func() error { return next.admin.act(1, recovery.ResumePath, new(recovery.ResumeResponse)) })
	next.createOffsetsTopic()
	next.prepareTransactions()
	if !next.stuck && next.settle() {
		next.uploadMore()
		next.flushTable()
	}
}

// flushTable uploads the last records of the compacted topic. Local compaction may have relied on them, and an
// attachment then takes no newer object until they are in the store.
func (r *run) flushTable() {
	r.await("flushing "+frozenTopic, func() error {
		_, err := tier.Flush(context.Background(), tier.FlushOptions{
			Topics:  []string{frozenTopic},
			Timeout: r.plan.RecoveryTimeout,
			Ask:     func(_ context.Context, path string, into any) error { return r.admin.act(1, path, into) },
		})
		return err
	})
}

// uploadMore runs the workload through an episode, and until the tier has some of its records.
func (r *run) uploadMore() {
	w := &worker{client: r.admin, run: r}
	var recovered int64
	r.await("listing the recovered end", func() (err error) {
		_, _ = r.checkISRs() // for the leader
		w.turnTo("tiered")
		_, recovered, err = w.bounds()
		return err
	})
	ctx, stop := r.watchAll()
	defer stop()
	r.startWorkload(ctx)
	r.awaitWrites()
	r.playAttachEpisode(50)
	r.await("waiting for an upload after the recovery", func() error {
		w.refresh()
		if tiered, err := w.listOffset(w.at, w.p.name, latestTiered); err != nil || tiered < recovered {
			return errors.Join(fmt.Errorf("the tier has only reached offset %d", tiered), err)
		}
		return nil
	})
}

// attach starts the cluster and attaches all topics, while its nodes are killed.
func (r *run) attach(rng *rand.Rand, freeze bool) bool {
	r.addNodes(r.plan.Nodes)
	r.heal(rng)
	r.createOffsetsTopic()
	var followed []string
	for _, t := range r.plan.topics() {
		if !freeze || t.name != frozenTopic {
			followed = append(followed, t.name)
		}
	}
	// An earlier time is refused if the first manifest already has a rewritten object.
	r.await("waiting for a manifest of "+frozenTopic, func() error {
		isItsUpload := func(e history.Event) bool { return e.Kind == history.Uploaded && e.Partition == frozenTopic }
		if freeze && !slices.ContainsFunc(r.history.Events(), isItsUpload) {
			return errors.New("none lists an object")
		}
		return nil
	})
	asOf := time.Now().Truncate(time.Millisecond)
	ok := r.executeWithKills(rng, recovery.AttachPath, recovery.Request{Execute: true, Names: followed}, attachSteps)
	if ok && freeze {
		r.history.Add(history.Event{Kind: history.Frozen, Partition: frozenTopic, Asked: asOf})
		r.attempts++
		ok = r.executeWithKills(rng, recovery.AttachPath,
			recovery.Request{Execute: true, Names: []string{frozenTopic}, AsOfMs: asOf.UnixMilli()}, attachSteps)
	}
	return ok && r.settle()
}

// followUntil has clients read and try to write through faults, until the source rests.
func (r *run) followUntil(sourceRests *atomic.Bool) {
	ctx, stop := r.watchAll()
	defer stop()
	for _, t := range r.plan.topics() {
		p, pace := r.named(t.name), 2*r.plan.Pace
		r.spawn(ctx, p, pace, (&consumer{level: readUncommitted}).round)
		r.spawn(ctx, p, pace, (&consumer{level: readCommitted, rewinds: true}).round)
		r.spawn(ctx, p, pace, (&reader{level: pick(r.plan.rand(18), readUncommitted, readCommitted)}).round)
		r.spawn(ctx, p, 3*pace, tryToChange)
	}
	for i := 0; (i < 2 || !sourceRests.Load()) && !r.stuck; i++ {
		r.playAttachEpisode(i)
		time.Sleep(sessionTimeout)
	}
}

// tryToChange writes or deletes records. The history shows if that is accepted.
func tryToChange(w *worker) error {
	if w.rng.IntN(3) > 0 {
		return newProducer(7).sendOnce(w)
	}
	err := w.deleteRecords(w.at.Leader, w.p.name, latest)
	if err == nil {
		w.record(history.Event{Kind: history.Deleted})
	}
	return err
}

// consumer reads as a client library does: it checks its position with each new leader.
type consumer struct {
	level isolation
	// rewinds makes it begin again now and then, so that it reads objects which the source is replacing.
	rewinds bool

	next      int64
	last      *history.Record
	checkedIn int32 // a leader epoch
}

func (c *consumer) round(w *worker) error {
	if c.rewinds && w.rng.IntN(8) == 0 {
		c.next, c.last = 0, nil
	}
	if c.last != nil && c.checkedIn != w.at.LeaderEpoch {
		end, err := w.epochEndAs(consumerID, w.at, w.p.name, c.last.Epoch)
		if err != nil {
			return err
		}
		if end < c.next {
			w.record(history.Event{Kind: history.Truncated, Offset: c.next, End: end})
		}
		c.checkedIn = w.at.LeaderEpoch
	}
	for range 4 {
		records, next, err := w.read(c.level, w.at.Leader, c.next)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			return c.restart(w)
		}
		if err != nil || next == c.next {
			return err
		}
		c.next = next
		if len(records) > 0 {
			c.last = &records[len(records)-1]
		}
	}
	return nil
}

func (c *consumer) restart(w *worker) error {
	start, err := w.listOffset(w.at, w.p.name, earliest)
	if err == nil {
		w.record(history.Event{Kind: history.Restarted, Offset: start})
		c.next, c.last = start, nil
	}
	return err
}

// auditAttached reads all of a topic that has caught up from each replica, and looks at the replicas' files.
func (w *worker) auditAttached(attached Attachment) error {
	listedEnd, err := attached.CaughtUp(w.p.name)
	if err != nil {
		return err
	}
	if _, err := w.run.checkISRs(); err != nil {
		return err
	}
	w.refresh()
	start, end, err := w.bounds()
	if err != nil || end != listedEnd {
		return errors.Join(fmt.Errorf("the leader serves up to offset %d of %d", end, listedEnd), err)
	}
	w.record(history.Event{Kind: history.Restarted, Offset: start})
	for _, node := range w.at.ISR {
		for _, level := range []isolation{readUncommitted, readCommitted} {
			if _, err := w.readRange(level, node, start, end); err != nil {
				return err
			}
		}
		files, err := w.readReplica(node)
		if err != nil {
			return fmt.Errorf("the files of node %d: %w", node, err)
		}
		w.record(files)
	}
	return nil
}

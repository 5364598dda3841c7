package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// A plan with Buckets puts the nodes into three zones, and gives its topics write.path=bucket.

const (
	writePath = "write.path"
	// bundleTimeout is bucket.write.timeout.ms. A write that meets it at the receiver, at the
	// leader and at a follower is still answered within answerMax.
	bundleTimeout = 300 * time.Millisecond
	// BundleRetention is bucket.write.retention.ms.
	BundleRetention = 3 * time.Second
)

// zones are those of clients. A client without a zone is sent to the true leaders.
var zones = []string{"", "a", "b", "c"}

// BucketCluster is a Cluster that can run a plan with Buckets.
type BucketCluster interface {
	Cluster
	// BundleUse returns the bytes that the running nodes have put into bundles, and those
	// that they have replicated as references.
	BundleUse() (bundled, referenced float64)
}

// NewBucketPlan returns the plan of a seed with bucket topics. In every fifth they are tables.
func NewBucketPlan(seed uint64) Plan {
	p := NewPlan(seed)
	if seed%5 == 4 {
		p = NewTablePlan(seed)
	}
	// After many failures, a broker waits a minute before it tries the store again.
	p.Buckets, p.Transactions, p.RecoveryTimeout = true, seed%10 != 7, 90*time.Second
	return p
}

// BucketSettings returns a node's zone and its settings for bundles.
func (p Plan) BucketSettings(node int32) map[string]string {
	if !p.Buckets {
		return nil
	}
	r := p.rand(11)
	return map[string]string{
		"broker.rack":                  zones[1+(node-1)%3],
		"bucket.write.linger.ms":       pick(r, "10", "50", "50", "150"),
		"bucket.write.max.bytes":       pick(r, "300", "8388608", "8388608"),
		"bucket.write.min.bytes":       pick(r, "0", "0", "0", "250"), // 250 sends some bundles direct, between the others
		"bucket.write.timeout.ms":      fmt.Sprint(bundleTimeout.Milliseconds()),
		"bucket.write.retention.ms":    fmt.Sprint(BundleRetention.Milliseconds()),
		"bucket.write.adaptive.enable": pick(r, "false", "false", "true"),
	}
}

// withWritePaths makes bucket topics of all but one. That one and another switch under load.
func (p Plan) withWritePaths(topics []topic) []topic {
	r := p.rand(12)
	order := r.Perm(len(topics))
	for i := range topics {
		t := &topics[order[i]]
		t.bucket, t.flips = i > 0, i == 1 || (i == 0 && r.IntN(2) == 0)
		if !t.keyed() {
			t.conversion = pick(r, setting{}, setting{}, setting{"compression.type", "snappy"},
				setting{"message.timestamp.type", "LogAppendTime"})
		}
	}
	return topics
}

// alwaysBucket reports whether a topic has write.path=bucket throughout the run.
func (t topic) alwaysBucket() bool { return t.bucket && !t.flips }

// startBucket adds the clients that a topic has only in a plan with Buckets.
func (r *run) startBucket(ctx context.Context, p *partition, pace time.Duration) {
	r.spawn(ctx, p, 2*pace, newProducer(5).sendPipelined)
	if p.flips {
		r.spawn(ctx, p, 8*r.plan.Pace, func(w *worker) error {
			r.flip(w.client, pick(w.rng, append(slices.Clone(w.at.Replicas), 1)...), p)
			return nil
		})
	}
}

// flip switches a topic to the other write path.
func (r *run) flip(c *client, via int32, p *partition) {
	path := "direct"
	if p.bucket == (p.flipped.Add(1)%2 == 0) {
		path = "bucket"
	}
	err := c.alterConfig(via, kmsg.ConfigResourceTypeTopic, p.name, setting{writePath, path})
	r.history.Addf(history.Note, "operator: set %s=%s for %s: %v", writePath, path, p.name, err)
}

// lookFrom asks a node for the leaders that it names to the clients of a zone.
func (r *run) lookFrom(c *client, node int32, zone string) {
	c.zone = zone
	defer func() { c.zone = "" }()
	m, err := c.metadata(node)
	if err != nil {
		return
	}
	for _, p := range r.partitions {
		if at, ok := placementIn(m, p.name); ok {
			p.learn(zone, at)
		}
	}
}

// elsewhere returns a worker with its own connections, in another zone. The caller closes it.
func (w *worker) elsewhere() *worker {
	other := &worker{client: newClient(w.cluster), run: w.run, p: w.p}
	other.zone = zones[(slices.Index(zones, w.zone)+1+w.rng.IntN(len(zones)-1))%len(zones)]
	other.refresh()
	return other
}

// sendPipelined is a round of a producer without idempotence that never retries. Its
// requests share a connection, and pauses put them into different bundles.
func (p *producer) sendPipelined(w *worker) error {
	acks, kind := int16(-1), history.Acked
	if w.run.plan.mayLose(w.p.topic) || w.rng.IntN(3) == 0 {
		acks, kind = 1, history.AckedByLeader
	}
	var batches []batch
	var requests []kmsg.Request
	sent := history.Event{Kind: history.Pipelined}
	for range pick(w.rng, 1, 3, 4) {
		b := p.newBatch(w)
		batches, requests = append(batches, b), append(requests, produceRequest(w.p.name, acks, b.bytes))
		sent.Records = append(sent.Records, b.records...)
	}
	w.record(sent)
	w.gap = upTo(w.rng, 80*time.Millisecond)
	responses, err := w.exchange(w.at.Leader, requests...)
	for i, resp := range responses {
		err = errors.Join(err, w.noteAnswer(kind, batches[i], resp))
	}
	return err
}

// renew has an idempotent producer of a bucket topic take a new producer id now and then.
// It may then send its first batches together.
func (p *producer) renew(w *worker) bool {
	if !w.p.alwaysBucket() || len(p.pending) > 0 || w.rng.IntN(5) > 0 {
		return false
	}
	p.id, p.first = -1, p.next.Number
	return true
}

// sendSplit changes the receiver while batches are in flight. The later ones may arrive first.
// It returns how many are acknowledged without a gap.
func (w *worker) sendSplit(batches []batch) (acked int, err error) {
	other, split := w.elsewhere(), 1+w.rng.IntN(len(batches)-1)
	defer other.close()
	later := make(chan int)
	time.AfterFunc(upTo(w.rng, 30*time.Millisecond), func() {
		n, _ := other.produce(-1, history.Acked, batches[split:]...)
		later <- n
	})
	acked, err = w.produce(-1, history.Acked, batches[:split]...)
	more := <-later
	if acked == split {
		acked += more
	}
	return acked, err
}

// overtake ends a transaction of the first protocol while its last batch is in a bundle. The
// next transaction of the same epoch has the same partition and the other outcome, so a
// batch that slips into it shows (forward B6).
func (t *transactor) overtake(txn int32) error {
	p := pick(t.rng, t.run.transactional()...)
	add := func() error {
		return t.retry("AddPartitionsToTxn", transactionsTopic, func(leader int32) error {
			return t.addPartitions(leader, t.session, []*partition{p})
		})
	}
	if err := add(); err != nil {
		return err
	}
	b := t.newBatch(t.session, txn, p, false)
	w := t.elsewhere()
	defer w.close()
	answer, err := w.deliver(w.at.Leader, t.session.produceRequest(p.name, b.bytes))
	if err != nil {
		return err // the batch may still arrive, so the epoch must end
	}
	defer func() {
		resp, err := answer()
		if err == nil {
			err = w.noteAnswer(history.Acked, b, resp)
		}
		w.record(history.Event{Kind: history.Overtaken, Txn: txn, Text: fmt.Sprint(err)})
		t.unsure = t.unsure || err != nil // the sequence may have a gap
	}()
	commit := t.rng.IntN(3) == 0
	if err := t.end(txn, commit); err != nil || t.unsure {
		return err
	}
	t.ready = false
	if err := add(); err != nil {
		return err
	}
	return t.end(t.run.transactions.Add(1), !commit)
}

// awaitBundles requires that the healed cluster writes through the bucket, whatever the
// store did before.
func (r *run) awaitBundles() {
	if r.plan.BucketSettings(1)["bucket.write.adaptive.enable"] == "true" {
		return // every producer may go direct, because each waits for its responses
	}
	c := r.cluster.(BucketCluster)
	bundled, referenced := c.BundleUse()
	r.await("waiting for bundles and references", func() error {
		if b, ref := c.BundleUse(); b <= bundled || ref <= referenced {
			time.Sleep(time.Second) // each attempt gathers all metrics
			return fmt.Errorf("%.0f more bytes were bundled, and %.0f referenced", b-bundled, ref-referenced)
		}
		return nil
	})
}

// bucketScenarios join the others in a plan with Buckets.
var bucketScenarios = []scenario{
	{"the store fails bundles", 12, PutsFail, false, episode.failBundles},
	{"a failover while the store fails", 6, PutsFail, false, episode.failOverWithoutBundles},
	{"a receiver is cut from its leader", 8, Cut, false, episode.cutReceiver},
	{"a receiver ends with open bundles", 6, StoreSlow, false, episode.endReceiver},
	{"write paths switch among faults", 6, Kill, false, episode.flipInTrouble},
}

// troubleBundles applies a fault of the store to one node or to all.
func (e episode) troubleBundles() Fault {
	f := Fault{
		Kind: pick(e.rng, StoreDown, StoreFlaky, StoreSlow, PutsFail, GetsFail, GetsDamaged, BundlesVanish, BundlesVanish),
	}
	if f.Kind == StoreSlow {
		f.Amount = pick(e.rng, upTo(e.rng, bundleTimeout), 4*bundleTimeout)
	}
	e.strike(f, pick(e.rng, e.nodes, e.nodes, []int32{pick(e.rng, e.nodes...)})...)
	return f
}

// failBundles requires that writes go on, and that no replica leaves the ISR.
func (e episode) failBundles() {
	if !e.settle() {
		return
	}
	before := e.placements()
	f := e.troubleBundles()
	e.expectWrites(string(f.Kind))
	e.expectLeaders(before, string(f.Kind))
	for p, was := range before {
		if now := p.placement(); !p.flips && now.LeaderEpoch != was.LeaderEpoch {
			e.outage(p, "after %s, the ISR has changed: the leader epoch went from %d to %d",
				f.Kind, was.LeaderEpoch, now.LeaderEpoch)
		}
	}
}

func (e episode) failOverWithoutBundles() {
	e.troubleBundles()
	e.pause()
	e.depose(e.cast())
	e.pause()
}

// cutReceiver breaks one link, so references and batches lie in a stream until it is mended.
func (e episode) cutReceiver() {
	for range 1 + e.rng.IntN(3) {
		cast := e.cast()
		pair := shuffled(e.rng, cast[:2])
		e.inject(Fault{
			Kind:   pick(e.rng, Cut, CutOneWay, Slow, Refuse),
			Node:   pair[0],
			Peer:   pair[1],
			Amount: upTo(e.rng, time.Second),
		})
		pick(e.rng, e.pause, e.outlastSession)()
		if e.rng.IntN(3) == 0 {
			e.hit(Reset, pair[0])
		}
		e.repairFaults()
		e.pause()
	}
}

func (e episode) endReceiver() {
	receiver := e.cast()[1]
	e.inject(Fault{Kind: StoreSlow, Node: receiver, Amount: upTo(e.rng, bundleTimeout/2)})
	e.pause()
	e.hit(pick(e.rng, Stop, Freeze, e.crash()), receiver)
	e.pause()
}

func (e episode) flipInTrouble() {
	e.p = e.partitions[slices.IndexFunc(e.partitions, func(p *partition) bool { return p.flips })]
	e.disturb()
	for range 2 + e.rng.IntN(5) {
		e.flip(e.admin, e.reachable(), e.p)
		time.Sleep(upTo(e.rng, pick(e.rng, 50*time.Millisecond, time.Second)))
	}
}

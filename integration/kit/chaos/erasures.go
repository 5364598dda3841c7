package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	adminclient "strandline/admin/client"
	"strandline/admin/erase"
	"strandline/admin/report"
	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/tiering/compaction"
)

// eraseTimeout is the command's --timeout.
const eraseTimeout = 15 * time.Second

// ManifestLoss is what becomes of the manifests of a lost cluster.
type ManifestLoss int

// The losses that a recovery of erased objects must survive.
const (
	ManifestsStay ManifestLoss = iota
	ManifestsVanish
	ManifestsAreDamaged
	NewestManifestsVanish
)

// ErasableCluster is a cluster whose files and objects can be searched.
type ErasableCluster interface {
	Losable
	// Holders names the files of all machines, and the objects, that have any of the byte strings. It takes no time.
	Holders(wanted [][]byte) ([]string, error)
	// LoseManifests changes the store of a cluster that is down.
	LoseManifests(ManifestLoss) error
	// DeleteUnknownObjects deletes the segment objects that the catalog lacks, as an operator does after a recovery.
	DeleteUnknownObjects() error
}

// NewErasurePlan returns the plan of a seed for RunErasures.
func NewErasurePlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Erases, p.Transactions, p.SteadyClocks = true, true, true
	p.Grows, p.Recreates, p.Blackouts = false, false, false
	p.Nodes, p.Voters, p.Episodes = min(p.Nodes, 4), 3, 3
	p.Journal = seed%4 == 2
	if seed%7 == 6 {
		p.Nodes, p.Voters = 1, 1
	}
	return p
}

func (p Plan) manifestLoss() ManifestLoss {
	return []ManifestLoss{ManifestsStay, ManifestsVanish, NewestManifestsVanish, ManifestsAreDamaged, ManifestsStay}[p.Seed%5]
}

// erasedTopics returns the topics of a plan with Erases. Only a manifest knows of a trim, and a trim opens the recovery
// window of a bucket for a day.
func (p Plan) erasedTopics() []topic {
	trimmed := p.manifestLoss() == ManifestsStay && !p.Journal
	return []topic{{name: "tiered", tiered: true}, {name: "kept", tiered: true, keptLocally: true, trimmed: trimmed}}
}

// RunErasures erases records under load and faults. It then loses every machine during one more erasure, recovers the
// topics, and completes that erasure.
func RunErasures(plan Plan, cluster ErasableCluster, recorder *history.Recorder) {
	old := newRun(plan, cluster, recorder)
	defer old.admin.close()
	if !old.prepare() {
		return
	}
	old.underLoad()
	old.finishErasures()
	old.audit()
	if old.stuck {
		return
	}
	stored := old.loseAllWhileErasing(cluster)
	if err := cluster.LoseManifests(plan.manifestLoss()); err != nil {
		old.giveUp("losing the manifests: %v", err)
	}
	if old.stuck {
		return
	}
	old.recoverLost(cluster, stored, func(r *run) {
		for i, p := range r.partitions {
			p.eraser = old.partitions[i].eraser
			p.eraser.dropUnstored(p.name, stored)
			p.eraser.checkBytes(&worker{client: r.admin, run: r, p: p})
		}
		if plan.Journal { // the recovery has opened the window
			return
		}
		r.await("deleting unknown objects", r.cluster.(ErasableCluster).DeleteUnknownObjects)
		r.finishErasures()
	})
}

// doomedRecord is a record that the operator wants to erase.
type doomedRecord struct {
	history.Record
	timestamp int64
	// bytes are its value and its header, as they lie in a batch.
	bytes []byte
}

// eraser is the operator who erases records of one topic.
type eraser struct {
	// pending are the records of the command that is yet to succeed, and proven those of the earlier ones.
	pending, proven []doomedRecord
	// interrupt ends the running command, as Ctrl-C does. The next one then gets more records.
	interrupt atomic.Pointer[context.CancelFunc]
}

func (r *run) startErasers(ctx context.Context) {
	for _, p := range r.partitions {
		if r.plan.Erases && !p.internal() {
			p.eraser = new(eraser)
			r.spawn(ctx, p, r.plan.Pace, func(w *worker) error { return p.eraser.round(ctx, w) })
		}
	}
}

// round adds records to the list, and runs the command once.
func (e *eraser) round(ctx context.Context, w *worker) error {
	w.refresh()
	if err := e.choose(w); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e.interrupt.Store(&cancel)
	return e.erase(ctx, w)
}

// choose reads at the start, near the end or anywhere, and takes one record, scattered ones, or enough for a whole
// object. It may take aborted and undecided ones.
func (e *eraser) choose(w *worker) error {
	start, end, err := w.bounds()
	if err != nil || start == end {
		return err
	}
	from := pick(w.rng, start, max(start, end-5), start+w.rng.Int64N(end-start), start+w.rng.Int64N(end-start))
	answer, err := w.fetch(readUncommitted, w.at.Leader, w.at.LeaderEpoch, w.p.name, from)
	if err != nil {
		return err
	}
	read, _ := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: from}, answer, kgo.DefaultDecompressor(), nil)
	count, step := pick(w.rng, 1, 3, 3, 8, 40), pick(w.rng, 1, 1, 5)
	var chosen []doomedRecord
	for i := 0; i < len(read.Records) && len(chosen) < count; i += step {
		r := read.Records[i]
		chosen = append(chosen, doomedRecord{
			Record:    history.Record{Offset: r.Offset, Epoch: r.LeaderEpoch, Content: fetchedContent(r)},
			timestamp: r.Timestamp.UnixMilli(),
			bytes:     slices.Concat(r.Value, []byte("\x02\x04id\x12"), r.Headers[0].Value),
		})
	}
	chosen = slices.DeleteFunc(chosen, func(r doomedRecord) bool {
		return slices.ContainsFunc(e.pending, func(other doomedRecord) bool { return other.Offset == r.Offset })
	})
	// A search that finds nothing beforehand would prove nothing afterwards.
	isFirst := len(e.pending)+len(e.proven) == 0
	if isFirst && len(chosen) > 0 && chosen[0].Producer != sequenceReuserName && !w.p.trimmed {
		if holders, err := holdersOf(w, chosen); len(holders) == 0 {
			w.record(history.Event{Kind: history.Stuck, Text: fmt.Sprint("no file has a record that was read: ", err)})
		}
	}
	w.record(history.Event{Kind: history.EraseSent, Records: recordsOf(chosen)})
	e.pending = append(e.pending, chosen...)
	return read.Err
}

// dropUnstored takes the records that the store lacked off the list. After the loss their offsets go to new records,
// and the command rightly refuses a list that names those.
func (e *eraser) dropUnstored(topic string, stored []history.Event) {
	for _, s := range stored {
		if s.Kind == history.Stored && s.Partition == topic {
			e.pending = slices.DeleteFunc(e.pending, func(r doomedRecord) bool { return r.Offset >= s.End })
		}
	}
}

func recordsOf(doomed []doomedRecord) (records []history.Record) {
	for _, r := range doomed {
		records = append(records, r.Record)
	}
	return records
}

// erase runs the command with the pending records. If it succeeds, their bytes must be gone that instant.
func (e *eraser) erase(ctx context.Context, w *worker) error {
	if len(e.pending) == 0 {
		return nil
	}
	request := erase.Request{Topic: w.p.name, Force: true, Limited: true}
	for _, r := range e.pending {
		request.Records = append(request.Records, report.RecordID{Offset: cluster.Offset(r.Offset), Timestamp: r.timestamp})
	}
	if _, err := erase.Run(ctx, w.commandFlags(), request); err != nil {
		w.record(history.Event{Kind: history.EraseFailed, Text: err.Error()})
		return err
	}
	w.record(history.Event{Kind: history.EraseProven, Records: recordsOf(e.pending)})
	e.proven, e.pending = append(e.proven, e.pending...), nil
	e.checkBytes(w)
	return nil
}

// commandFlags returns the settings of a command whose notes go to the history.
func (w *worker) commandFlags() *adminclient.Flags {
	flags := adminclient.FlagsWithDialer(w.run.cluster.Dial, w.run.cluster.Address(1), eraseTimeout)
	for node := int32(2); node <= w.run.plan.Nodes; node++ {
		flags.Seeds = append(flags.Seeds, w.run.cluster.Address(node))
	}
	flags.Stderr = noteWriter{w.run.history, w.p.name}
	return flags
}

type noteWriter struct {
	history *history.Recorder
	topic   string
}

func (n noteWriter) Write(line []byte) (int, error) {
	n.history.Addf(history.Note, "topic erase %s: %s", n.topic, strings.TrimSpace(string(line)))
	return len(line), nil
}

func holdersOf(w *worker, records []doomedRecord) ([]string, error) {
	var wanted [][]byte
	for _, r := range records {
		if r.Producer != sequenceReuserName { // its retry may have put the same bytes into another topic
			wanted = append(wanted, r.bytes)
		}
	}
	return w.run.cluster.(ErasableCluster).Holders(wanted)
}

func (e *eraser) checkBytes(w *worker) {
	if holders, err := holdersOf(w, e.proven); len(holders) > 0 || err != nil {
		w.record(history.Event{Kind: history.BytesRemain, Text: fmt.Sprintf("erased records are in %q (%v)", holders, err)})
	}
}

// eraserWorkers returns a worker with its own client for each topic that has an eraser.
func (r *run) eraserWorkers() (workers []*worker) {
	for i, p := range r.partitions {
		if p.eraser != nil {
			w := &worker{client: newClient(r.cluster), run: r, p: p, at: p.placement(), rng: r.plan.rand(20 + i)}
			workers = append(workers, w)
		}
	}
	return workers
}

// finishErasures repeats the interrupted commands in a healed cluster, where they must succeed.
func (r *run) finishErasures() {
	for _, w := range r.eraserWorkers() {
		r.await("erasing from "+w.p.name, func() error { return w.p.eraser.erase(context.Background(), w) })
	}
}

// loseAllWhileErasing returns what the store had when all machines fell silent.
func (r *run) loseAllWhileErasing(cluster Losable) (stored []history.Event) {
	ctx, cancel := context.WithCancel(context.Background())
	defer r.workers.Wait()
	defer cancel()
	for _, w := range r.eraserWorkers() {
		r.workers.Go(func() {
			defer w.close()
			_ = w.p.eraser.round(ctx, w) // the loss may end it
		})
	}
	rng := r.plan.rand(19)
	if rng.IntN(3) == 0 {
		r.inject(Fault{Kind: Hold, Node: r.partitions[0].placement().Leader, Step: compaction.StepUploaded})
	}
	time.Sleep(upTo(rng, pick(rng, 500*time.Millisecond, 2*time.Second)))
	stored, err := cluster.Stored()
	if err != nil {
		r.giveUp("reading the store: %v", err)
	}
	return r.end(stored)
}

var erasureScenarios = []scenario{
	{"an erasure's rewrite is interrupted", 20, Hold, false, episode.interruptErasure},
	{"the store fails during an erasure", 12, StoreFlaky, false, episode.troubleErasure},
	{"a replica misses an erasure", 10, Kill, false, episode.missErasure},
}

// beginErasure turns the episode to a topic whose operator starts the command again, with more records.
func (e episode) beginErasure() episode {
	e.p = e.partitions[e.rng.IntN(len(e.plan.topics()))]
	if cancel := e.p.eraser.interrupt.Load(); cancel != nil {
		(*cancel)()
	}
	return e
}

// interruptErasure holds a leader before or after its upload, while the partition moves on.
func (e episode) interruptErasure() {
	e = e.beginErasure()
	cast := e.cast()
	e.inject(Fault{Kind: Hold, Node: cast[0], Step: pick(e.rng, compaction.StepAnnounced, compaction.StepUploaded)})
	if e.rng.IntN(4) == 0 { // the answer to the swap is lost
		e.inject(Fault{Kind: CutOneWay, Node: e.activeController(), Peer: cast[0]})
		e.inject(Fault{Kind: Hold, Node: cast[0]})
	} else {
		e.depose(cast)
	}
	e.pause()
}

func (e episode) troubleErasure() {
	e = e.beginErasure()
	time.Sleep(upTo(e.rng, time.Second))
	kind := pick(e.rng, StoreFlaky, StoreFlaky, StoreDown, StoreSlow)
	e.strike(Fault{Kind: kind, Amount: upTo(e.rng, 500*time.Millisecond)}, e.nodes...)
	e.outlastSession()
	e.depose(e.cast())
	e.pause()
}

// missErasure keeps a follower with the records away, and then asks it to lead.
func (e episode) missErasure() {
	e = e.beginErasure()
	cast := e.cast()
	pick(e.rng, func() { e.hit(e.crash(), cast[1]) }, func() { e.around(Cut, cast[1], 0) })()
	time.Sleep(4 * sessionTimeout)
	e.heal(e.rng)
	e.move(cast[2], e.p, []int32{cast[1], cast[0], cast[2]}[:e.replicas()])
	e.pause()
}

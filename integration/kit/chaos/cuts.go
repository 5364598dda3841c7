package chaos

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// NewCutPlan returns the plan of a seed for RunCuts. Every third seed has a lone broker.
func NewCutPlan(seed uint64) Plan {
	p := Plan{Seed: seed, Nodes: 3, Voters: 3, Cuts: true, Transactions: true, Episodes: 4, RecoveryTimeout: time.Minute}
	p.SeveralFetchers = HasSeveralFetchers(seed)
	if seed%3 == 0 {
		p.Nodes, p.Voters = 1, 1
	}
	return p
}

// cutRun has one client, so it knows what each group and transaction must show after a fault.
type cutRun struct {
	*run
	rng     *rand.Rand
	p       *partition
	offsets map[string]int64 // by group
	// visible says whether read_committed must show or hide a transaction's surviving records. Without an entry, either
	// is right.
	visible map[int32]bool

	lostRecords, lostMarkers int
}

// sequel is what a producer does after the transaction that a fault may leave without a marker.
type sequel int

const (
	idles       sequel = iota
	endsLate           // it ends that transaction only after the fault
	goesOn             // after the fault, it commits another in a later epoch
	goesOnEarly        // it writes the other before the fault, and commits it afterwards
	sequels
)

type cutProducer struct {
	session
	txn    int32
	commit bool
	sequel sequel
}

// RunCuts cuts the power of every machine just after groups have committed and transactions have ended. Every second
// episode has a fault that loses nothing instead.
func RunCuts(plan Plan, cluster Cluster, recorder *history.Recorder) {
	r := newRun(plan, cluster, recorder)
	defer r.admin.close()
	if !r.prepare() {
		return
	}
	c := &cutRun{run: r, rng: plan.rand(20), p: r.partitions[0], offsets: map[string]int64{}, visible: map[int32]bool{}}
	for i := 0; i < 3*plan.Episodes && !r.stuck; i++ {
		if i >= plan.Episodes && c.lostEnough() { // a periodic sync may come just before a fault
			return
		}
		c.playEpisode(i)
	}
	if !r.stuck && !c.lostEnough() {
		r.giveUp("only %d records and %d markers were lost", c.lostRecords, c.lostMarkers)
	}
}

// lostEnough reports whether the run proves anything so far. A lone broker syncs its markers.
func (c *cutRun) lostEnough() bool {
	return c.lostRecords > 0 && (c.lostMarkers > 0 || len(c.nodes) == 1)
}

func (c *cutRun) playEpisode(number int) {
	producers := c.beginTransactions(number)
	for range 3 { // the segments roll, and that syncs the transactions' records
		c.writePlain(5000)
	}
	c.writePlain(10)
	time.Sleep(pollEvery)
	lossy := number%2 == 0
	if lossy && len(c.nodes) > 1 { // otherwise the sync of each second would save most markers on some replica
		for _, node := range c.nodes {
			c.inject(Fault{Kind: HangDisk, Node: node, Disk: TopicFiles, Topic: c.p.name, SyncsOnly: true})
		}
	}
	for _, p := range producers {
		c.beforeFault(p)
	}
	time.Sleep(pollEvery) // for the markers
	// A sole replica syncs the first write at once. The second must wait for its turn, and can be lost.
	c.writePlain(10)
	end := c.writePlain(10)
	for i, offset := range []int64{c.rng.Int64N(end), end, end + 1000} {
		c.commitFor(fmt.Sprint("group-", number, "-", i), offset)
	}
	before, epoch := c.readLog(readUncommitted), c.p.placement().LeaderEpoch
	if len(c.nodes) == 1 && number > 0 && !c.lostEnough() { // on a slow network, that turn has come by now
		c.writePlain(10)
		before = append(before, history.Record{Offset: c.writePlain(10) - 1})
	}

	c.strike(lossy)
	early := c.fetchOffsets() // perhaps before the election
	for _, p := range producers {
		c.afterFault(p)
	}
	c.writePlain(10)
	c.settle()
	c.awaitTransactions()
	after := c.readLog(readUncommitted)
	if c.stuck {
		return
	}
	if lossy {
		cut := slices.IndexFunc(after, func(r history.Record) bool { return r.Epoch > epoch })
		c.noteCut(before, after[cut].Offset)
	}
	for _, got := range []map[string]int64{early, c.fetchOffsets()} {
		if !maps.Equal(got, c.offsets) {
			c.history.Addf(history.Misplaced, "in episode %d the groups have %v, not %v", number, got, c.offsets)
		}
	}
	c.checkVisible(after)
}

// strike ends nodes and starts them again.
func (c *cutRun) strike(lossy bool) {
	switch {
	case lossy: // with random losses, one of three replicas mostly keeps everything
		for _, node := range c.nodes {
			c.inject(Fault{Kind: PowerLoss, Node: node, Abrupt: true, LosesAll: !c.lostEnough()})
		}
	case len(c.nodes) > 1 && c.rng.IntN(2) == 0:
		c.inject(Fault{Kind: PowerLoss, Node: c.p.placement().Leader, Abrupt: true})
	default:
		for _, node := range c.nodes {
			c.inject(Fault{Kind: Stop, Node: node})
		}
	}
	c.admin.close()
	c.heal(c.rng)
}

func (c *cutRun) noteCut(before []history.Record, cut int64) {
	for group, offset := range c.offsets {
		c.offsets[group] = min(offset, cut)
	}
	for _, r := range before {
		switch {
		case r.Offset < cut:
		case r.Marker != "":
			c.lostMarkers++
		default:
			c.lostRecords++
		}
	}
}

func (c *cutRun) checkVisible(all []history.Record) {
	shown := map[int64]bool{}
	for _, r := range c.readLog(readCommitted) {
		shown[r.Offset] = true
	}
	for _, r := range all {
		if want, known := c.visible[r.Txn]; known && shown[r.Offset] != want {
			c.history.Addf(history.Misdecided, "offset %d of transaction %d: visible is %v", r.Offset, r.Txn, !want)
		}
	}
}

// beginTransactions begins one for each protocol, outcome and sequel, in a random order.
func (c *cutRun) beginTransactions(episode int) (all []*cutProducer) {
	for _, n := range c.rng.Perm(4 * int(sequels)) {
		p := &cutProducer{commit: n&1 == 0, sequel: sequel(n / 4)}
		p.session = session{name: fmt.Sprint("producer-", episode, "-", n), id: -1, epoch: -1, second: n&2 == 0}
		c.initProducer(p)
		c.begin(p)
		all = append(all, p)
	}
	return all
}

func (c *cutRun) beforeFault(p *cutProducer) {
	provable := p.sequel == endsLate || (p.second && p.sequel != goesOnEarly) || len(c.nodes) == 1
	if !p.commit || provable {
		c.visible[p.txn] = p.commit
	}
	if p.sequel != endsLate {
		c.end(p)
	}
	if p.sequel == goesOnEarly {
		c.beginNext(p)
	}
}

func (c *cutRun) afterFault(p *cutProducer) {
	if p.sequel == goesOn {
		c.beginNext(p)
	}
	if p.sequel != idles {
		c.end(p)
	}
}

// beginNext begins a transaction that will commit, in a later epoch.
func (c *cutRun) beginNext(p *cutProducer) {
	if !p.second {
		c.initProducer(p)
	}
	c.begin(p)
	p.commit = true
	c.visible[p.txn] = true
}

// atLeader repeats a request to a topic's leader until it succeeds.
func (c *cutRun) atLeader(what, topic string, request func(leader int32) error) {
	c.await(what, func() error {
		err := request(c.named(topic).placement().Leader)
		if err != nil {
			_, _ = c.checkISRs() // for the leaders
		}
		return err
	})
}

func (c *cutRun) initProducer(p *cutProducer) {
	c.atLeader("InitProducerId", transactionsTopic, func(leader int32) (err error) {
		p.session, err = c.admin.initSession(leader, p.session, 10*time.Minute)
		return err
	})
}

// begin writes the only batch of a transaction, which is the first of its epoch.
func (c *cutRun) begin(p *cutProducer) {
	p.txn = c.transactions.Add(1)
	c.history.Addf(history.Note, "transaction %d of %v", p.txn, p.session)
	if !p.second {
		c.atLeader("AddPartitionsToTxn", transactionsTopic, func(leader int32) error {
			return c.admin.addPartitions(leader, p.session, []*partition{c.p})
		})
	}
	b := newBatch(origin{id: p.id, epoch: p.epoch, txn: p.txn}, history.ID{}, make([]kmsg.Record, 1))
	c.produce(p.produceRequest(c.p.name, b.bytes))
}

func (c *cutRun) end(p *cutProducer) {
	c.atLeader("EndTxn", transactionsTopic, func(leader int32) (err error) {
		p.session, err = c.admin.endTransaction(leader, p.session, p.commit)
		return err
	})
}

// writePlain writes a record outside any transaction, and returns the offset after it.
func (c *cutRun) writePlain(bytes int) int64 {
	b := newBatch(origin{id: -1}, history.ID{}, []kmsg.Record{{Value: make([]byte, bytes)}})
	return c.produce(produceRequest(c.p.name, -1, b.bytes)) + 1
}

func (c *cutRun) produce(req kmsg.Request) (offset int64) {
	c.atLeader("Produce", c.p.name, func(leader int32) error {
		resp, err := ask(c.admin, leader, req, func(r *kmsg.ProduceResponse) int16 {
			return r.Topics[0].Partitions[0].ErrorCode
		})
		if err == nil {
			offset = resp.Topics[0].Partitions[0].BaseOffset
		}
		return err
	})
	return offset
}

func (c *cutRun) commitFor(group string, offset int64) {
	c.offsets[group] = offset
	c.atLeader("OffsetCommit", offsetsTopic, func(leader int32) error {
		return c.admin.commit(leader, group, c.p.name, offset)
	})
}

// fetchOffsets returns the first answer for each group.
func (c *cutRun) fetchOffsets() map[string]int64 {
	got := map[string]int64{}
	for group := range c.offsets {
		c.atLeader("OffsetFetch", offsetsTopic, func(leader int32) (err error) {
			got[group], err = c.admin.committed(leader, group, c.p.name, len(got)%2 == 0)
			return err
		})
	}
	return got
}

// readLog leaves no events, because the history's rules do not allow for lost records of transactions.
func (c *cutRun) readLog(level isolation) (all []history.Record) {
	var offset int64
	c.atLeader("Fetch", c.p.name, func(leader int32) error {
		at := c.p.placement()
		end, err := c.admin.listOffset(at, c.p.name, latest)
		if err != nil {
			return err
		}
		for offset < end {
			fetched, err := c.admin.fetch(level, leader, at.LeaderEpoch, c.p.name, offset)
			if err != nil {
				return err
			}
			records, next, err := decode(level, fetched, offset)
			if err != nil || next == offset {
				return errors.Join(fmt.Errorf("no progress at offset %d", offset), err)
			}
			all, offset = append(all, records...), next
		}
		return nil
	})
	return all
}

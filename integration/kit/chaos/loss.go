package chaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/integration/kit/history"
	"strandline/tiering/recovery"
)

// claimsOver is how long a recovery may wait for the claims of dead brokers.
const claimsOver = 6 * time.Second

// recoveredEpochMin is above the leader epochs of a lost cluster, and below those of a recovered one.
const recoveredEpochMin = 500

// Losable is a Cluster whose store outlives it.
type Losable interface {
	Cluster
	// Stored returns what the store has of each tiered topic, as events of the kind
	// history.Stored. It takes no time, and fails while a topic has no manifest.
	Stored() ([]history.Event, error)
	// TopicsInSnapshot returns the topics in the store's newest snapshot of the metadata, if it has one.
	TopicsInSnapshot() ([]string, error)
	// Successor returns a cluster with empty disks and the same store.
	Successor(Plan, *history.Recorder) Cluster
}

// NewLossPlan returns the plan of a seed for RunLoss.
func NewLossPlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Lost, p.Tables, p.Transactions, p.SteadyClocks = true, true, true, true
	p.Grows, p.Recreates, p.Blackouts, p.Episodes = false, false, false, 2
	p.Journal = hasJournal(seed)
	if seed%4 == 3 {
		p.Nodes, p.Voters = 1, 1
	}
	return p
}

// lostTopics returns the topics of a plan with Lost.
func (p Plan) lostTopics() []topic {
	return []topic{
		{name: "tiered", tiered: true},
		{name: "table", table: true, tiered: true, compacted: true, trimmed: p.Seed%5 == 4},
		{name: "trimmed", tiered: true, trimmed: true},
	}
}

// RunLoss loses every machine of a cluster under load, and recovers its topics into a
// cluster of another size, whose nodes are killed meanwhile.
func RunLoss(plan Plan, cluster Losable, recorder *history.Recorder) {
	old := newRun(plan, cluster, recorder)
	defer old.admin.close()
	if !old.prepare() {
		return
	}
	stored := old.loseAll(cluster)
	if !old.stuck {
		old.recoverLost(cluster, stored, func(*run) {})
	}
}

// recoverLost recovers and audits the topics of a cluster that is down. It then calls more with the new cluster's run.
func (old *run) recoverLost(cluster Losable, stored []history.Event, more func(*run)) {
	plan, recorder := old.plan, old.history
	rng := plan.rand(11)
	plan.Nodes = pick(rng, slices.DeleteFunc([]int32{1, 3, 4}, func(n int32) bool { return n == plan.Nodes })...)
	plan.Voters = min(plan.Nodes, 3)

	// Watermarks go back and offsets are used again, so only some events join the history.
	var own history.Recorder
	r := newRun(plan, cluster.Successor(plan, &own), &own)
	defer r.admin.close()
	r.partitions = r.partitions[:len(plan.topics())]
	r.lostReplicas = old.replicas()
	r.await("reading the snapshot", func() (err error) {
		r.topicsInSnapshot, err = cluster.TopicsInSnapshot()
		return err
	})
	r.addNodes(plan.Nodes)
	r.heal(rng)
	r.lacksKeys = plan.Regrows && r.planNamesLostKeys()
	if plan.Regrows && !r.lacksKeys {
		recorder.Add(history.Event{Kind: history.NoKeysLost, Partition: "table"})
	}
	if r.recoverWithKills(rng) && r.settle() {
		r.auditRecovered(stored, recorder)
		more(r)
	}
	joining := []history.Kind{history.Note, history.Stuck, history.Corrupt, history.StoreDiffers, history.BytesRemain}
	for _, e := range own.Events() {
		if slices.Contains(joining, e.Kind) {
			recorder.Add(e)
		}
	}
}

// loseAll returns what the store had when all machines fell silent.
func (r *run) loseAll(cluster Losable) (stored []history.Event) {
	ctx, stop := r.watchAll()
	defer stop()
	r.startWorkload(ctx)
	e := episode{r, r.plan.rand(12), r.partitions[1]}
	for i := 0; i < r.plan.Episodes && r.awaitWrites(); i++ {
		if r.plan.Regrows {
			r.runEpisode(e.rng)
			continue
		}
		e.mix()
		r.heal(e.rng)
	}
	if r.plan.Regrows && r.settle() {
		r.awaitBacklog()
		if !r.plan.endsInCatchUp() {
			stop()
		}
		time.Sleep(3 * time.Second) // for a manifest, without which the objects of an import are lost
	}
	r.awaitCalm(e.rng)
	r.await("waiting for uploads and a rewrite", func() error {
		time.Sleep(upTo(e.rng, time.Second))
		var err error
		if stored, err = cluster.Stored(); err != nil {
			return err
		}
		for _, t := range r.plan.topics() {
			if !slices.ContainsFunc(stored, func(s history.Event) bool {
				return s.Partition == t.name && s.End > 0 && (!t.table || s.Generation > 0)
			}) {
				return fmt.Errorf("%s has none", t.name)
			}
		}
		return nil
	})
	if r.plan.endsInCatchUp() && e.beginCatchUp() {
		r.await("reading the store", func() (err error) {
			time.Sleep(upTo(e.rng, time.Second))
			stored, err = cluster.Stored()
			return err
		})
	}
	return r.end(stored)
}

func (r *run) recoverWithKills(rng *rand.Rand) bool {
	// A deletion or an unfinished upload may leave a gap. The history's check finds other losses.
	req := recovery.Request{Execute: true, AcceptLoss: true}
	return r.executeWithKills(rng, recovery.RecoverPath, req, r.plan.recoverySteps())
}

// executeWithKills kills nodes at two steps of a recovery or an attachment. It repeats the command as an operator does,
// each time on any node.
func (r *run) executeWithKills(rng *rand.Rand, path string, req recovery.Request, holdable []string) bool {
	follow := func(node int32) (p recovery.Progress, err error) {
		query := req.Query(fmt.Sprint(r.attempts))
		if err = r.admin.act(node, path+"?"+query.Encode(), &p); err == nil && p.State == recovery.Failed {
			r.attempts++
			r.history.Addf(history.Note, "operator: %s failed: %s", path, p.Error)
			err = errors.New(p.Error)
		}
		return p, err
	}
	steps := rng.Perm(len(holdable))[:2]
	slices.Sort(steps)
	for _, step := range steps {
		node := pick(rng, r.nodes...)
		r.inject(Fault{Kind: Hold, Node: node, Step: holdable[step]})
		r.await("beginning "+path, func() error { _, err := follow(node); return err })
		time.Sleep(pick(rng, claimsOver, claimsOver, upTo(rng, claimsOver)))
		for _, victim := range pick(rng, []int32{node}, []int32{node}, r.nodes, []int32{pick(rng, r.nodes...)}) {
			r.inject(Fault{Kind: Kill, Node: victim, Abrupt: true})
		}
		r.heal(rng) // if the node has survived, its run goes on beside the next
		r.attempts++
	}
	node := pick(rng, r.nodes...)
	return r.await("finishing "+path, func() error {
		p, err := follow(node)
		if err == nil && p.State != recovery.Done {
			err = fmt.Errorf("it is still %s", p.Step)
		}
		return err
	})
}

// auditRecovered adds what consumers read to the lost cluster's history. It then checks
// that the topics take a new producer's records at their ends, and upload them.
func (r *run) auditRecovered(stored []history.Event, recorder *history.Recorder) {
	for _, e := range stored {
		recorder.Add(e)
	}
	ends := map[*partition]int64{}
	var table history.Event // the offsets of the table that the lost cluster wrote
	for _, p := range r.partitions {
		w := &worker{client: r.admin, run: r, p: p}
		r.await("reading "+p.name, func() error {
			_, _ = r.checkISRs() // for the leader
			w.at = p.placement()
			all, err := w.readAll()
			if err != nil {
				return err
			}
			stable, err := w.listOffsetAs(readCommitted, w.at, p.name, latest)
			if err != nil || stable != all.End {
				return errors.Join(fmt.Errorf("the last stable offset is %d of %d", stable, all.End), err)
			}
			committed, err := w.readRange(readCommitted, w.at.Leader, all.Offset, all.End)
			if err != nil {
				return err
			}
			all.Kind, all.Partition, ends[p] = history.Recovered, p.name, all.End
			own := stored[slices.IndexFunc(stored, func(e history.Event) bool { return e.Partition == p.name })]
			for n := len(all.Records) - 1; n >= 0 && r.plan.isAddedMarker(all.Records[n], own); n-- {
				if all.Records[n].Offset != all.End-1 { // aborted records lay behind it, which a whole log leaves out
					break
				}
				all.Records, all.End = all.Records[:n], all.Records[n].Offset
			}
			recorder.Add(all)
			all.Kind, all.Records, all.Asked = history.ReadCommitted, committed, time.Now()
			// A scan is cut at the stored end. After it may lie the successors of values that a catch-up has left out.
			r.lacksKeys = r.lacksKeys || (p.table && r.plan.endsInCatchUp() && all.End > own.End)
			whole := all.Within(own) // only this range is free of gaps
			all.Offset, all.End = whole.Offset, whole.End
			recorder.Add(all)
			if p.table {
				table = all
			}
			return nil
		})
	}
	if r.plan.Regrows {
		episode{run: r, rng: r.plan.rand(15)}.limitLocalBytes("-1") // the snapshot may be from an episode with tails
		for _, scan := range r.scanWholeLogs() {
			if !r.lacksKeys {
				recorder.Add(scan.Within(table))
			}
		}
	}
	r.writeAfterRecovery(ends)
}

// writeAfterRecovery resumes the topics, and checks that they go on at their ends.
func (r *run) writeAfterRecovery(ends map[*partition]int64) {
	r.await("resuming", func() error { return r.admin.act(1, recovery.ResumePath, new(recovery.ResumeResponse)) })
	for _, p := range r.partitions {
		w, producer := &worker{client: r.admin, run: r, p: p, rng: r.plan.rand(13)}, newProducer(9)
		r.await("writing to "+p.name, func() error {
			_, _ = r.checkISRs()
			w.at = p.placement()
			for range 5 {
				if err := producer.sendUntilAcked(w); err != nil {
					return err
				}
			}
			if tiered, err := w.listOffset(w.at, p.name, latestTiered); err != nil || tiered < ends[p] {
				return errors.Join(fmt.Errorf("the tier has only reached offset %d", tiered), err)
			}
			if _, end, err := w.bounds(); err != nil || end != ends[p]+int64(producer.next.Number) {
				return errors.Join(fmt.Errorf("%d records after offset %d end at %d", producer.next.Number, ends[p], end), err)
			}
			return nil
		})
	}
}

// act sends a request of the command line that changes the cluster.
func (c *client) act(node int32, path string, into any) error {
	return c.actWith(node, path, nil, into)
}

// actWith is act with a body, unless that is nil.
func (c *client) actWith(node int32, path string, body, into any) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version, req.ElectionType, req.Topics = 2, extension.AdminActionElectionType, []kmsg.ElectLeadersRequestTopic{}
	req.UnknownTags.Set(extension.Tag, []byte(path))
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		req.UnknownTags.Set(extension.ActionBodyTag, data)
	}
	resp, err := ask(c, node, req, func(r *kmsg.ElectLeadersResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	return decodeStatus(&resp.UnknownTags, into)
}

// status reads a status response, as the command line does.
func (c *client) status(node int32, path string, into any) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.Tag, []byte(path))
	resp, err := ask(c, node, req, func(r *kmsg.DescribeClusterResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	return decodeStatus(&resp.UnknownTags, into)
}

func decodeStatus(tags *kmsg.Tags, into any) error {
	var response report.StatusResponse
	if err := json.Unmarshal(extension.TagOf(tags), &response); err != nil || response.Error != "" {
		return errors.Join(errors.New(response.Error), err)
	}
	return json.Unmarshal(response.Body, into)
}

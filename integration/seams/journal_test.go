package seams

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/integration/kit/chaos"
	"strandline/metadata/config"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/recovery"
	"strandline/tiering/verify"
)

// journalLag is ample for a round of the journal, and for the manifests.
const journalLag = 3 * time.Second

var withJournal = map[string]string{config.JournalKey: "1000", config.RecoveryWindowKey: month}

// enableJournal has an effect only in the seeds with a recovery window.
func enableJournal(_ *world, file map[string]string) { file[config.JournalKey] = "1000" }

// writeOnlyToTheJournal adds records that no flush follows.
func writeOnlyToTheJournal(w *world) {
	if !w.has(undeleteFeature) {
		return
	}
	journal := w.subject.tierStatus().Journal
	require.Empty(w.t, journal.Unused)
	for _, t := range w.subject.topics().Sorted() {
		if !slices.ContainsFunc(journal.NotCovered, func(u report.UncoveredTopic) bool { return u.Topic == t.Topic }) {
			w.aged = false
			w.write(t, nil)
		}
	}
	time.Sleep(journalLag) // of synctest's clock
}

// journal writes a record, and waits until an object of its own has it.
func (d *damaged) journal(value string) objstore.Info {
	before := len(d.stored("^journal/"))
	d.put(d.newProducer(nil), value)
	d.until("the journal has "+value, func() bool { return len(d.stored("^journal/")) > before })
	d.pass(journalLag)
	return d.stored("^journal/")[before]
}

func (c *cluster) values(topic string) (values []string) {
	c.await("reading", func() error {
		records, err := c.read(topic, 0, c.offsetAt(topic, 0, earliest), c.offsetAt(topic, 0, latest))
		values = nil
		for _, r := range records {
			values = append(values, string(r.Value))
		}
		return err
	})
	return values
}

// dryRun returns the plan of `tier recover`, even if it has obstacles.
func (c *cluster) dryRun() (plan *recovery.Plan) {
	c.runs++
	c.await("planning", func() error {
		var p recovery.Progress
		c.act(recovery.RecoverPath+"?"+recovery.Request{}.Query(fmt.Sprint(c.runs)).Encode(), &p)
		if p.State == recovery.Running {
			return errNotYet
		}
		require.NotNil(c.t, p.Plan, p.Error)
		plan = p.Plan
		return nil
	})
	return plan
}

func namesUnusedJournal(plan *recovery.Plan) bool {
	return slices.ContainsFunc(plan.Findings, func(f recovery.PlanFinding) bool { return f.Code == "journal-is-unused" })
}

func losesJournal(plan *recovery.Plan) bool {
	return slices.ContainsFunc(plan.Lost, func(l recovery.Loss) bool { return l.Code == "journal-is-unused" })
}

func TestVerifyFindsDamageAndGapsInTheJournalAndAFlushMendsThem(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		first, second := d.journal("first"), d.journal("second")
		d.journal("third")
		intact := d.verifyOn(1)
		require.Empty(t, intact.Bad)
		require.Empty(t, intact.Unknown)

		data, err := objstore.ReadAll(ctx, d.objects, first.Key, first.Bytes)
		require.NoError(t, err)
		data[0]++
		_, err = d.objects.Put(ctx, first.Key, objstore.NewBytesBody(data), objstore.PutOptions{})
		require.NoError(t, err)
		require.NoError(t, d.objects.Delete(ctx, second.Key))
		var problems []verify.Problem
		for _, f := range d.bad() {
			require.Contains(t, f.Detail, "tier flush")
			problems = append(problems, f.Problem)
		}
		require.ElementsMatch(t, []verify.Problem{verify.Damaged, verify.Missing}, problems)
		d.pass(10 * time.Second)
		require.NotEmpty(t, d.tierStatus().Damage, "the findings stay")

		d.flush()
		d.until("the findings end by themselves", func() bool { return len(d.tierStatus().Damage) == 0 })
		require.Empty(t, d.bad())
		d.recovers("first", "second", "third")
	}, withJournal)
}

// withRareRounds leaves all records to the last round of a stop.
var withRareRounds = map[string]string{config.JournalKey: "3600000", config.RecoveryWindowKey: month}

// stopWithoutWarning stops the first broker, whose disks can then be given up.
func (d *damaged) stopWithoutWarning() {
	d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
	require.Empty(d.t, linesWith(d.t, d.log, "keep its disks"))
}

func TestALoneBrokerThatStopsSavesATopicThatNoSnapshotHas(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.pass(time.Minute)
		d.faults.Add(faultstore.Rule{Verb: objstore.VerbPut, Key: "cluster-*", Class: objstore.ErrAccess})
		d.create("young", 1, "cleanup.policy", "delete")
		d.produce(d.newProducer(nil), "young", 0, time.Now(), []kmsg.Record{{Value: []byte("kept")}})
		d.until("the journal is reported as behind", func() bool { return d.tierStatus().Journal.Behind })

		d.faults.Clear()
		d.faults.Add(faultstore.Rule{Verb: objstore.VerbPut, Key: "cluster-*", Delay: 2 * time.Second})
		d.stopWithoutWarning()
		d.faults.Clear()
		d.replace()
		d.recover()
		require.Equal(t, []string{"kept"}, d.values("young"))
	}, withRareRounds)
}

func TestATrimDoesNotWaitForTheStoreAndAStopSavesIt(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.put(d.newProducer(nil), "trimmed")
		d.put(d.newProducer(nil), "kept")
		d.flush()
		d.faults.Add(faultstore.Rule{Verb: objstore.VerbPut, Key: "manifest-*", Delay: time.Second})
		var below kadm.Offsets
		below.AddOffset("t", 0, 1, -1)
		began := time.Now()
		trimmed, err := d.DeleteRecords(ctx, below)
		require.NoError(t, cmp.Or(err, trimmed.Error()))
		require.Less(t, time.Since(began), time.Second)
		d.stopWithoutWarning()
		d.faults.Clear()
		d.replace()
		d.recover()
		require.Equal(t, []string{"kept"}, d.values("t"))
	}, withRareRounds)
}

func TestTheLastBrokerOfAClusterWarnsToKeepItsDisks(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		d.put(d.newProducer(nil), "kept")
		d.pass(time.Minute)
		d.stopWithoutWarning()
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 2})
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 3})
		require.NotEmpty(t, linesWith(t, d.log, "keep its disks"))
		d.replace()
		d.recover()
		require.Equal(t, []string{"kept"}, d.values("t"))
	}, withRareRounds)
}

func TestVerifyMissesNoManifestAfterARecoveryAndARestart(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.journal("kept")
		d.faults.Add(faultstore.Rule{Verb: objstore.VerbPut, Key: "manifest-*", Class: objstore.ErrAccess})
		d.replace()
		d.recover()
		d.restart()
		require.Empty(t, d.bad())
		d.pass(2 * time.Minute)
		require.Len(t, d.bad(), 1, "the manifest is overdue by now")
	}, withJournal)
}

func TestThePlanNamesATransactionThatTheJournalLeavesOpen(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.create("other", 1, "cleanup.policy", "delete")
		committed := d.newProducer(new("committed"))
		d.put(committed, "committed")
		d.produce(d.newProducer(new("open")), "other", 0, time.Now(), []kmsg.Record{{}})
		d.endTransaction(committed, true)
		d.stopWithoutWarning()
		d.replace()
		warnings := strings.Join(d.dryRun().Warnings, "\n")
		require.Contains(t, warnings, "are aborted in other-0. ")
	}, withRareRounds)
}

// restoreOlderDisk restarts a lone broker on a disk that lacks the records "lost" and "lost too", and their leader epochs.
func (d *damaged) restoreOlderDisk() {
	d.journal("backed up")
	d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
	restore := d.sim.BackUpDisks(1)
	for _, value := range []string{"lost", "lost too"} {
		d.sim.Start(1, true)
		require.NoError(d.t, d.sim.AwaitReady(waitTimeout))
		d.journal(value)
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
	}
	require.NoError(d.t, restore())
	d.sim.Start(1, true)
	require.NoError(d.t, d.sim.AwaitReady(waitTimeout))
	d.until("the restore is noticed", func() bool { return d.sim.Metadata(1).Image().RestoreAwaitsRecovery() })
	d.pass(journalLag)
}

func TestTheJournalOfRestoredDisksIsNotMixedWithTheOneBefore(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.restoreOlderDisk()
		require.True(t, losesJournal(d.execute(recovery.RecoverPath, recovery.Request{Execute: true, AcceptLoss: true})))
		d.put(d.newProducer(nil), "new")
		d.pass(3 * journalLag)
		d.replace()
		d.recover()
		require.Equal(t, []string{"backed up", "new"}, d.values("t"))
	}, withJournal)
}

// That is the remedy which the plan of restored disks gives.
func TestAnEmptyClusterGetsTheJournalThatRestoredDisksLeaveUnused(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.restoreOlderDisk()
		require.True(t, losesJournal(d.dryRun()))
		d.pass(5 * time.Minute)
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
		d.replace()
		d.recover()
		require.Equal(t, []string{"backed up", "lost", "lost too"}, d.values("t"))
	}, withJournal)
}

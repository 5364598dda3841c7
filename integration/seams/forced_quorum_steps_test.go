package seams

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	ids "strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/recovery"
)

// awaitForce waits until the surviving brokers serve, and checks the forced quorum against the lost one's last image.
// It returns the partitions that no survivor may lead without an election, with offset 0.
func (d *disaster) awaitForce(lost *image.Image) (undecided map[place]bool) {
	brokers := slices.DeleteFunc(slices.Clone(d.brokers), func(node int32) bool { return slices.Contains(d.lost, node) })
	d.reconnect(brokers[0])
	d.await("completing the force", func() error {
		if d.sim.Metadata(brokers[0]) == nil { // it answers before it is ready
			return errNotYet
		}
		var s report.Cluster
		err := d.tryStatus(&s)
		isDown := func(n report.Node) bool { return slices.Contains(brokers, int32(n.ID)) && n.State != report.Active }
		if err != nil || !s.Quorum || slices.ContainsFunc(s.Nodes, isDown) {
			return errors.Join(fmt.Errorf("%w: %+v", errNotYet, s.Nodes), err)
		}
		return nil
	})
	img := d.sim.Metadata(brokers[0]).Image()
	d.requireNumbersAbove(lost, img)
	undecided = map[place]bool{}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			if len(p.ISR)+len(p.ELR) == 0 && img.AwaitsElectionAfterForce(t, p) {
				undecided[place{topic: t.Name, partition: int32(n)}] = true
			}
		}
	}
	return undecided
}

// shuffleSteps takes each step after the force twice, in a random order. Its pauses are on the clock of synctest.
func (d *disaster) shuffleSteps() {
	steps := slices.Repeat([]func() error{
		func() error { d.replace(); return nil },
		d.elect,
		d.tryRecover,
		func() error { return d.tryAct(recovery.ResumePath, nil, new(recovery.ResumeResponse)) },
	}, 2)
	for _, n := range d.rng.Perm(len(steps)) {
		err := steps[n]()
		d.note("%s: %v", []string{"replace", "elect", "recover", "resume"}[n%4], err)
		time.Sleep(time.Duration(d.rng.IntN(8000)) * time.Millisecond)
	}
}

func (d *disaster) replaceAndElect() {
	d.replace()
	d.reconnect(d.brokers[0])
	d.await("electing", d.elect)
}

// replace starts the replacements, unless they run.
func (d *disaster) replace() {
	if d.replaced {
		return
	}
	d.replaced = true
	for _, node := range d.lost {
		d.sim.Start(node, false)
	}
	require.NoError(d.world.t, d.sim.AwaitReady(2*waitTimeout))
}

// elect does what `cluster elect --all` does. It returns errNotYet if it has found an offline partition.
func (d *disaster) elect() (err error) {
	for _, p := range d.status().Partitions {
		if !p.Offline() || p.Recovering {
			continue
		}
		err = fmt.Errorf("%w: %+v", errNotYet, p)
		best, unknown := p.Longest()
		if best == nil || len(unknown) > 0 {
			continue
		}
		d.note("elect %+v of %+v", best, p)
		_, _ = d.sim.Metadata(int32(best.Broker)).Submit(ctx, request.ElectLeaders{ // the next call checks the result
			Kind: request.ElectNamed,
			Partitions: []request.Election{{
				Topic:       p.Topic,
				Partition:   p.Partition,
				Leader:      best.Broker,
				LeaderEpoch: p.LeaderEpoch,
				BrokerEpoch: best.BrokerEpoch,
			}},
		})
	}
	return err
}

// tryRecover is `tier recover --execute`. It returns a refusal.
func (d *disaster) tryRecover() error {
	d.runs++
	path := recovery.RecoverPath + "?" + recovery.Request{Execute: true}.Query(fmt.Sprint(d.runs)).Encode()
	for {
		var p recovery.Progress
		if err := d.tryAct(path, nil, &p); err != nil || p.State == recovery.Done {
			return err
		}
		if p.State == recovery.Failed {
			return fmt.Errorf("refused: %s", p.Error)
		}
		time.Sleep(pause)
	}
}

// requireStatusNamesStrays checks that the status names each topic that has records in a stray folder.
func (d *disaster) requireStatusNamesStrays(strays map[place]string) {
	var named []string
	for _, n := range d.status().Nodes {
		at := slices.IndexFunc(n.Findings, func(f finding.Finding) bool { return f.Code == report.CodeStrayFolders })
		if at >= 0 && n.ID == ids.BrokerID(d.soundLogs) {
			named = n.Findings[at].Topics
		}
	}
	for at := range strays {
		require.Contains(d.world.t, named, at.topic)
	}
}

package seams

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/integration/kit/chaos"
	"strandline/tiering/verify"
)

const healedWarning = "and are written again"

func (d *damaged) commit(offset int64) {
	get(d.cluster, func() (kadm.OffsetResponses, error) {
		return d.CommitOffsets(ctx, "billing", kadm.OffsetsList{{Topic: "t", At: offset, LeaderEpoch: -1}}.Offsets())
	})
}

func (d *damaged) deleteAll(pattern string) {
	require.NotEmpty(d.t, d.stored(pattern))
	for _, o := range d.stored(pattern) {
		require.NoError(d.t, d.objects.Delete(ctx, o.Key))
	}
}

func TestVerifyNamesTheLatestObjectOfEachKindAndAFlushReplacesIt(t *testing.T) {
	withFaults(t, 3, func(t *testing.T, d *damaged) {
		d.commit(1)
		require.Empty(t, d.bad(), "a young cluster has saved nothing yet")
		d.fill()
		d.commit(2)
		d.splitManifestsIntoRuns()
		d.set("t", "remote.log.copy.disable", "true") // the flush must still cover what was uploaded
		d.pass(time.Minute)
		for i, pattern := range []string{"/run-", "/cluster-", "/offsets-", "/manifest-"} {
			all := d.stored(pattern)
			key := all[len(all)-1].Key
			require.NoError(t, d.objects.Delete(ctx, key))
			for node := range int32(3) {
				p := d.verifyOn(node + 1)
				require.Empty(t, p.Unchecked)
				require.Len(t, p.Bad, 1, pattern)
				require.Equal(t, key, p.Bad[0].Key)
				require.Equal(t, verify.Missing, p.Bad[0].Problem)
				require.Contains(t, p.Bad[0].Detail, "tier flush")
			}
			d.pass(10 * time.Second)
			require.Len(t, d.tierStatus().Damage, 1, "the finding stays")
			d.flush()
			d.until("the finding ends by itself", func() bool { return len(d.tierStatus().Damage) == 0 })
			require.Empty(t, d.bad())
			require.Len(t, linesWith(t, d.log, "level=WARN", healedWarning), i+1)
			d.set("t", "retention.ms", fmt.Sprint(day.Milliseconds()+int64(i))) // gives a manifest after a sound one
			d.pass(2 * time.Second)
			d.flush()
		}
		d.recovers("first", "second", "third")
	}, map[string]string{"remote.recovery.window.ms": "3600000"}) // earlier versions remain
}

func TestARestartedBrokerMissesItsBackupToo(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.commit(1)
		d.fill()
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
		d.deleteAll("/backup/|/manifest-")
		d.sim.Start(1, false)
		require.NoError(t, d.sim.AwaitReady(waitTimeout))
		require.Len(t, d.bad(), 2, "the group offsets are unchecked, because they may never have been saved")
		d.flush()
		require.Empty(t, d.bad())
	}, map[string]string{"remote.manifest.interval.ms": "10000"})
}

// (backup B8)
func TestTheSnapshotAndGroupOffsetsReturnWithinADay(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.commit(1)
		d.fill()
		d.pass(time.Minute)
		d.deleteAll("/backup/")
		d.sim.SetClocks(day - time.Hour)
		d.pass(time.Minute)
		require.Empty(t, d.stored("/backup/"), "an idle broker does not look before that")
		d.sim.SetClocks(day)
		d.pass(time.Minute)
		require.Len(t, d.stored("/backup/"), 2)
		require.Len(t, linesWith(t, d.log, "level=WARN", healedWarning), 1)
	})
}

func (d *damaged) recovered() *damaged {
	shape := d.shape
	shape.Neighbor, shape.HostPrefix = d.sim, "next-"
	next := &damaged{cluster: start(d.t, "the recovered cluster", shape), objects: d.objects}
	next.recover()
	next.resume()
	next.flush()
	return next
}

func TestAClusterThatWasReplacedHealsNothing(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.fill()
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
		d.recovered().sim.Destroy()
		const lost = `^owner/\d|/manifest-|/backup/0+1/`
		d.deleteAll(lost)
		d.sim.Start(1, false)
		d.sim.SetClocks(2 * day)
		d.pass(2 * time.Minute)
		require.Empty(t, d.stored(lost))
	})
}

func TestARecoveredClusterKeepsItsGenerationWithoutItsOwnerObject(t *testing.T) {
	withFaults(t, 1, func(t *testing.T, d *damaged) {
		d.fill()
		d.sim.Destroy()
		d = d.recovered()
		d.sim.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
		d.deleteAll(`^owner/\d`)
		d.sim.Start(1, false)
		require.NoError(t, d.sim.AwaitReady(waitTimeout))
		d.flush()
		require.Len(t, d.stored(`^owner/0+2$`), 1)
		require.Empty(t, d.bad())
	})
}

func (c *cluster) tierStatus() (status report.Tier) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.Tag, []byte(report.TierPath))
	resp := get(c, func() (*kmsg.DescribeClusterResponse, error) { return req.RequestWith(ctx, c.client) })
	c.readStatus(report.TierPath, &resp.UnknownTags, &status)
	return status
}

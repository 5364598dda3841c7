package replicas

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/longestlog"
)

func TestDescribingALogForAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		n, tp := withPeer(t, fs)
		led, _ := n.get(tp.Topic, 0).Leading()
		ask := func(broker cluster.BrokerEpoch, start cluster.Offset) []longestlog.Answer {
			defer synctest.Wait()
			q := longestlog.Question{Partition: tp, LeaderEpoch: led + 1, LogStart: start}
			return n.m.DescribeLogs(longestlog.Query{BrokerEpoch: broker, Questions: []longestlog.Question{q}})
		}
		require.Empty(t, ask(n.epoch, 20), "the log may still change")
		n.ctl.place(tp, cluster.NoBroker, self, peer)
		require.Empty(t, ask(n.epoch-1, 20), "the query is for an earlier process")
		want := longestlog.Log{Known: true, End: 30, Epochs: []longestlog.Epoch{{Epoch: led}}}
		require.Equal(t, want, ask(n.epoch, 5)[0].Log)
		require.EqualValues(t, 5, ask(n.epoch, 5)[0].Log.Start)

		fs = fs.Clone(nil)
		n.kill()
		n = n.next(fs)
		n.rejoin()
		require.EqualValues(t, 5, ask(n.epoch, 0)[0].Log.Start, "a reported log start survives a power loss")

		n.stop()
		require.NoError(t, fs.Remove(oneDir+"/t-0/00000000000000000010.log"))
		n = n.next(fs)
		n.rejoin()
		require.False(t, ask(n.epoch, 0)[0].Log.Known)
	})
}

func TestACandidateReportsItsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newIdle(t, self, peer)
		n.change("zeroed", 10)
		q := longestlog.Question{Partition: n.tp, LeaderEpoch: n.ctl.place(n.tp, cluster.NoBroker, self, peer)}
		answers := n.m.DescribeLogs(longestlog.Query{BrokerEpoch: n.epoch, Questions: []longestlog.Question{q}})
		require.Len(t, answers, 1)
		require.True(t, answers[0].Log.Damaged)
	})
}

package node

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/cluster"
)

func TestNominee(t *testing.T) {
	short := outlook{Node: 2, Leader: 1, Term: 5, LastIndex: 8, LeaderLost: true}
	long := outlook{Node: 3, Leader: 1, Term: 5, LastIndex: 9, LeaderLost: true}
	content, later := long, long
	content.LeaderLost, later.Term = false, 6
	for name, c := range map[string]struct {
		own, other outlook
		voters     int
		want       cluster.BrokerID
	}{
		"the runner-up nominates": {short, long, 3, 3},
		"the longest log waits":   {long, short, 3, cluster.NoBroker},
		"one broken link":         {short, content, 3, cluster.NoBroker},
		"another term":            {short, later, 3, cluster.NoBroker},
		"no majority":             {short, long, 4, cluster.NoBroker},
	} {
		got, _ := nominee(c.own, []outlook{c.other}, c.voters)
		require.Equal(t, c.want, got, name)
	}
}

func TestEvidence(t *testing.T) {
	var e evidence
	now := time.Unix(1, 0)
	fail := func(err error, times int, every time.Duration) bool {
		for range times {
			now = now.Add(every)
			e.failed(err, now)
		}
		return e.down()
	}
	require.False(t, fail(syscall.ECONNREFUSED, 20, probeEvery), "it may be starting")
	require.True(t, fail(syscall.ECONNREFUSED, 21, probeEvery))
	first, second := cluster.IncarnationID{1}, cluster.IncarnationID{2}
	require.False(t, e.connected(first))
	require.False(t, e.ended(first, nil, 0))
	require.False(t, fail(syscall.ECONNREFUSED, 2, time.Minute), "this process stalled between two attempts")
	require.False(t, fail(context.DeadlineExceeded, 10, time.Second))
	require.False(t, fail(syscall.EHOSTUNREACH, 10, time.Second))
	require.True(t, fail(syscall.ECONNREFUSED, 5, probeEvery))
	e.heard = now.Add(1)
	require.False(t, fail(syscall.ECONNREFUSED, 50, probeEvery), "it sends heartbeats")
	require.True(t, e.connected(second))
	require.True(t, e.ended(first, nil, 0))
	require.False(t, e.ended(second, nil, 0))
}

package node

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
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

func TestRefusalsProveNothingToACutOffNode(t *testing.T) {
	now, run := time.Unix(100, 0), cluster.IncarnationID{1}
	e := evidence{running: run}
	for range 5 {
		now = now.Add(probeEvery)
		e.failed(syscall.ECONNREFUSED, now)
	}
	require.True(t, e.ended(run, []evidence{{open: true, opened: now.Add(-time.Minute), echoed: now}}, 1))
	require.False(t, e.ended(run, []evidence{{open: true, opened: now.Add(-time.Minute)}}, 1), "that link has been idle")
	require.False(t, e.ended(run, []evidence{{opened: now.Add(-time.Minute), echoed: now}}, 1), "that link is down too")
	require.False(t, e.ended(run, []evidence{{open: true, opened: now.Add(-probeEvery), echoed: now}}, 1), "that link has just come back")
}

func TestHeir(t *testing.T) {
	sees := func(id cluster.BrokerID, reached ...cluster.BrokerID) outlook {
		return outlook{Node: id, Leader: 1, Term: 5, Reached: reached}
	}
	ailing, later := sees(2, 1, 3), sees(2, 1, 3)
	ailing.Condition, later.Term = cluster.Ailing, 6
	for name, c := range map[string]struct {
		succession
		want cluster.BrokerID
	}{
		"all is well":                     {succession{others: []outlook{sees(2, 1, 3), sees(3, 1, 2)}}, cluster.NoBroker},
		"a node is down":                  {succession{others: []outlook{sees(2, 1)}}, cluster.NoBroker},
		"no node dials the controller":    {succession{others: []outlook{sees(2, 3), sees(3, 2)}}, 2},
		"one node does not":               {succession{others: []outlook{sees(2, 3), sees(3, 1, 2)}}, 3},
		"one node dials nothing":          {succession{others: []outlook{sees(2), sees(3, 1, 2)}}, cluster.NoBroker},
		"the others dial nothing":         {succession{others: []outlook{sees(2), sees(3)}}, cluster.NoBroker},
		"a failing disk":                  {succession{others: []outlook{ailing, sees(3, 1, 2)}, failing: true}, 3},
		"the other disk is slow too":      {succession{others: []outlook{ailing}, failing: true}, cluster.NoBroker},
		"it is, but no worse for long":    {succession{others: []outlook{ailing}, failing: true, desperate: true}, 2},
		"an election has already started": {succession{others: []outlook{later}, failing: true}, cluster.NoBroker},
		"only an observer is left":        {succession{others: []outlook{sees(4, 1, 2, 3)}, failing: true}, cluster.NoBroker},
	} {
		c.own, c.voters = sees(1), map[cluster.BrokerID]string{1: "a", 2: "b", 3: "c"}
		got, _ := c.heir()
		require.Equal(t, c.want, got, name)
	}
}

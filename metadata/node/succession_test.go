package node

import (
	"context"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/quorum"
	"strandline/metadata/request"
)

func TestNominee(t *testing.T) {
	short := quorumView{Node: 2, Leader: 1, Term: 5, LastIndex: 8, LeaderLost: true}
	long := quorumView{Node: 3, Leader: 1, Term: 5, LastIndex: 9, LeaderLost: true}
	content, later := long, long
	content.LeaderLost, later.Term = false, 6
	for name, c := range map[string]struct {
		own, other quorumView
		voters     int
		want       cluster.BrokerID
	}{
		"the runner-up nominates": {short, long, 3, 3},
		"the longest log waits":   {long, short, 3, cluster.NoBroker},
		"one broken link":         {short, content, 3, cluster.NoBroker},
		"another term":            {short, later, 3, cluster.NoBroker},
		"no majority":             {short, long, 4, cluster.NoBroker},
	} {
		got, _ := chooseElectionCandidate(c.own, []quorumView{c.other}, c.voters)
		require.Equal(t, c.want, got, name)
	}
}

func TestEvidence(t *testing.T) {
	var e livenessEvidence
	now := time.Unix(1, 0)
	fail := func(err error, times int, every time.Duration) bool {
		for range times {
			now = now.Add(every)
			e.recordDialFailure(err, now)
		}
		return e.down()
	}
	require.False(t, fail(syscall.ECONNREFUSED, 20, livenessProbeInterval), "it may be starting")
	require.True(t, fail(syscall.ECONNREFUSED, 21, livenessProbeInterval))
	first, second := cluster.IncarnationID{1}, cluster.IncarnationID{2}
	require.False(t, e.recordConnect(first))
	require.False(t, e.incarnationEnded(first, nil, 0))
	require.False(t, fail(syscall.ECONNREFUSED, 2, time.Minute), "this process stalled between two attempts")
	require.False(t, fail(context.DeadlineExceeded, 10, time.Second))
	require.False(t, fail(syscall.EHOSTUNREACH, 10, time.Second))
	require.True(t, fail(syscall.ECONNREFUSED, 5, livenessProbeInterval))
	e.heard = now.Add(1)
	require.False(t, fail(syscall.ECONNREFUSED, 50, livenessProbeInterval), "it sends heartbeats")
	require.True(t, e.recordConnect(second))
	require.True(t, e.incarnationEnded(first, nil, 0))
	require.False(t, e.incarnationEnded(second, nil, 0))
}

func TestRefusalsProveNothingToACutOffNode(t *testing.T) {
	now, run := time.Unix(100, 0), cluster.IncarnationID{1}
	e := livenessEvidence{running: run}
	for range 5 {
		now = now.Add(livenessProbeInterval)
		e.recordDialFailure(syscall.ECONNREFUSED, now)
	}
	require.True(t,
		e.incarnationEnded(run, []livenessEvidence{{open: true, opened: now.Add(-time.Minute), echoed: now}}, 1))
	require.False(t, e.incarnationEnded(run, []livenessEvidence{{open: true, opened: now.Add(-time.Minute)}}, 1),
		"that link has been idle")
	require.False(t, e.incarnationEnded(run, []livenessEvidence{{opened: now.Add(-time.Minute), echoed: now}}, 1),
		"that link is down too")
	require.False(t, e.incarnationEnded(run, []livenessEvidence{{
		open:   true,
		opened: now.Add(-livenessProbeInterval),
		echoed: now,
	}}, 1), "that link has just come back")
}

func TestHeir(t *testing.T) {
	sees := func(id cluster.BrokerID, reached ...cluster.BrokerID) quorumView {
		return quorumView{Node: id, Leader: 1, Term: 5, Reached: reached}
	}
	ailing, later := sees(2, 1, 3), sees(2, 1, 3)
	ailing.Condition, later.Term = cluster.Degraded, 6
	for name, c := range map[string]struct {
		controllerSuccessorSelector
		want cluster.BrokerID
	}{
		"all is well": {
			controllerSuccessorSelector{others: []quorumView{sees(2, 1, 3), sees(3, 1, 2)}}, cluster.NoBroker,
		},
		"a node is down": {
			controllerSuccessorSelector{others: []quorumView{sees(2, 1)}}, cluster.NoBroker,
		},
		"no node dials the controller": {controllerSuccessorSelector{others: []quorumView{sees(2, 3), sees(3, 2)}}, 2},
		"one node does not": {
			controllerSuccessorSelector{others: []quorumView{sees(2, 3), sees(3, 1, 2)}}, 3,
		},
		"one node dials nothing": {
			controllerSuccessorSelector{others: []quorumView{sees(2), sees(3, 1, 2)}}, cluster.NoBroker,
		},
		"the others dial nothing": {
			controllerSuccessorSelector{others: []quorumView{sees(2), sees(3)}}, cluster.NoBroker,
		},
		"a failing disk": {
			controllerSuccessorSelector{others: []quorumView{ailing, sees(3, 1, 2)}, diskFailing: true}, 3,
		},
		"the other disk is slow too": {
			controllerSuccessorSelector{others: []quorumView{ailing}, diskFailing: true}, cluster.NoBroker,
		},
		"it is, but no worse for long": {
			controllerSuccessorSelector{others: []quorumView{ailing}, diskFailing: true, longHang: true}, 2,
		},
		"an election has already started": {
			controllerSuccessorSelector{others: []quorumView{later}, diskFailing: true}, cluster.NoBroker,
		},
		"only an observer is left": {
			controllerSuccessorSelector{others: []quorumView{sees(4, 1, 2, 3)}, diskFailing: true}, cluster.NoBroker,
		},
	} {
		c.own, c.voters = sees(1), map[cluster.BrokerID]string{1: "a", 2: "b", 3: "c"}
		got, _ := c.bestSuccessor()
		require.Equal(t, c.want, got, name)
	}
}

func TestAStopsReasonLastsUntilAnotherProcessAnswers(t *testing.T) {
	var e livenessEvidence
	first, second, third := cluster.IncarnationID{1}, cluster.IncarnationID{2}, cluster.IncarnationID{3}
	e.recordConnect(first)
	e.recordStop(request.StopReport{Incarnation: second, Reason: "a twin"})
	require.Empty(t, e.stopReason(), "the node still runs")
	e.recordStop(request.StopReport{Incarnation: first, Reason: "its disk"})
	e.open = false
	require.Equal(t, "its disk", e.stopReason())
	e.recordStop(request.StopReport{Incarnation: second, Reason: "its start"})
	require.Equal(t, "its start", e.stopReason(), "that process never answered")
	e.recordConnect(second)
	require.Equal(t, "its start", e.stopReason())
	e.recordConnect(third)
	require.Empty(t, e.stopReason())
}

func TestOnlyAChangeThatTheNodesOwnStopInterruptsIsNoWarning(t *testing.T) {
	var log strings.Builder
	n := &Node{}
	l := &controllerLoop{log: slog.New(slog.NewTextHandler(&log, nil)), live: &livenessMonitor{n: n}}
	warns := func(err error) bool {
		log.Reset()
		l.logFailedChange(err)
		return strings.Contains(log.String(), "level=WARN")
	}
	require.True(t, warns(quorum.ErrNotLeader))
	n.retiring.Store(true)
	require.False(t, warns(quorum.ErrNotLeader))
	require.False(t, warns(quorum.ErrOutcomeUnknown))
	require.True(t, warns(syscall.EIO))
}

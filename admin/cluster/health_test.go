package cluster

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/hold"
)

func TestTroubleNamesARemedy(t *testing.T) {
	active := []report.Node{{ID: 1, State: report.Active}}
	moving := []report.Partition{{Topic: "t", Leader: 1}}
	offline := []report.Partition{{Topic: "t", Leader: -1, Copies: []report.SurvivingReplica{{Broker: 1, EndOffset: 5}}}}
	for _, c := range []struct {
		status  report.Cluster
		remedy  string
		planned bool
	}{
		{report.Cluster{Nodes: []report.Node{{ID: 2, Voter: true}}}, "start the missing voters", false},
		{report.Cluster{Quorum: true, Nodes: []report.Node{{ID: 2, State: report.Hung}}}, "Check its volumes", false},
		{
			report.Cluster{Quorum: true, Nodes: []report.Node{{ID: 2, State: report.Fenced, Drain: report.Drained}}},
			"cluster forget 2", false,
		},
		{
			report.Cluster{
				Quorum:     true,
				Nodes:      []report.Node{{ID: 1, State: report.Active, Full: []string{"/data"}}},
				Partitions: moving,
			}, "Grow its disk", false,
		},
		{report.Cluster{Quorum: true, Nodes: active, Partitions: moving, UnderReplicated: 1}, "catch up", false},
		{
			report.Cluster{Quorum: true, Nodes: active, Partitions: offline, UnderReplicated: 1, Offline: 1},
			"`run cluster elect t --partition 0`", false,
		},
		{
			report.Cluster{Quorum: true, Nodes: []report.Node{{ID: 1, State: report.Active, BadObjects: 2}}},
			"tier verify", false,
		},
		{report.Cluster{Quorum: true, Nodes: []report.Node{{State: report.Active, Opening: 2}}}, "Wait for it", false},
		{
			report.Cluster{Quorum: true, Nodes: []report.Node{{ID: 1, State: report.Active, BundleDeletionFails: true}}},
			"tier status", false,
		},
		{report.Cluster{Quorum: true, Nodes: active, Partitions: moving}, "until the moves have ended", true},
		{
			report.Cluster{Quorum: true, Nodes: active, Moves: &report.MoveProgress{Rebalancing: true}},
			"until the moves have ended", true,
		},
	} {
		trouble := CheckHealth(&c.status, func(args string) string { return "run " + args })
		require.Contains(t, trouble.Remedy, c.remedy)
		require.Equal(t, c.planned, trouble.Planned, c.remedy)
	}
	require.Nil(t, CheckHealth(&report.Cluster{Quorum: true, Nodes: active}, nil))
}

func TestNoUncleanElectionIsAdvisedWhileLogsAreCompared(t *testing.T) {
	p := report.Partition{Topic: "t", Leader: -1, Electing: true, Copies: []report.SurvivingReplica{{EndOffset: 5}}}
	status := report.Cluster{Quorum: true, Partitions: []report.Partition{p}, Offline: 1}
	remedy := CheckHealth(&status, func(args string) string { return args }).Remedy
	require.Contains(t, remedy, "comparing logs")
	require.NotContains(t, remedy, "cluster elect")
}

func TestAFullDiskSendsTheOperatorToTheStoreFirst(t *testing.T) {
	for _, leader := range []report.Node{{StoreError: "refused"}, {Holds: report.Holds{{}}}} {
		leader.State = report.Active
		follower := report.Node{State: report.Active, Full: []string{"/data"}}
		remedy := FirstProblem(&report.Cluster{Quorum: true, Nodes: []report.Node{follower, leader}}).Remedy
		require.Regexp(t, "tier status.*grow the disk", remedy)
		require.NotContains(t, remedy, "retention")
	}
}

func TestTheHeadlineIsTheWorstCause(t *testing.T) {
	s := &report.Cluster{Quorum: true}
	for id := range cluster.BrokerID(4) {
		s.Nodes = append(s.Nodes, report.Node{ID: id, State: report.Active})
	}
	n := s.Nodes
	failed := []finding.Finding{{Code: report.CodeDirectoryOffline, Text: "/a has failed"}}
	unlisted := []finding.Finding{{Code: report.CodeDirectoryUnlisted, Text: "/c has left log.dirs"}}
	resume := report.Holds{{Hold: hold.Hold{Code: hold.AwaitsResume}}}
	require.Empty(t, Headlines(s, FirstProblem(s)))
	for _, step := range []struct {
		worsen func()
		want   string
	}{
		{func() { n[0].Holds = resume }, "recovered topics wait for `strandline tier resume`"},
		{func() { s.Moving = 1 }, "1 partition moving"},
		{func() { s.UnderReplicated = 4 }, "4 partitions not in sync"},
		{func() { n[3].BadObjects = 1 }, "the object store has at least 1 bad object"},
		{func() { n[1].StoreError, n[2].StoreError = "a", "b" }, "nodes 1,2 cannot use the object store"},
		{func() { s.UnderMinISR = 2 }, "2 partitions below min ISR, refusing acks=all"},
		{func() { n[0].State = report.Starting }, "node 0 is starting"},
		{func() { n[2].Findings = unlisted }, "node 2: /c has left log.dirs"},
		{func() { n[1].Findings = failed }, "node 1: /a has failed"},
		{func() { n[0].State, n[3].State = report.Fenced, report.Fenced }, "nodes 0,3 are fenced"},
		{func() { n[2].Full = []string{"/b is full"} }, "node 2: /b is full"},
		{func() { n[1].Full = n[2].Full }, "nodes 1,2: a log directory is full, writes are refused"},
		{func() { s.Offline = 1 }, "nodes 0,3 are fenced"},
		{func() { s.Quorum = false }, "there is no quorum"},
	} {
		step.worsen()
		require.Equal(t, step.want, Headlines(s, FirstProblem(s))[0].Cause)
	}
}

func TestAFailingStorePassesTheCheck(t *testing.T) {
	nodes := []report.Node{{State: report.Active, StoreError: "denied"}}
	require.Nil(t, FirstProblem(&report.Cluster{Quorum: true, Nodes: nodes}))
}

func TestOnlyAClockThatRefusesWritesFailsTheCheck(t *testing.T) {
	for code, fails := range map[finding.Code]bool{
		report.CodeClockWrong: false, report.CodeClocksDiffer: false,
	} {
		s := &report.Cluster{Quorum: true, Nodes: []report.Node{
			{ID: 1, State: report.Active},
			{ID: 2, State: report.Active, Findings: []finding.Finding{{Code: code, Text: "its clock is off"}}},
		}}
		verdict := FirstProblem(s)
		require.Equal(t, fails, verdict != nil, code)
		headlines := Headlines(s, verdict)
		require.Equal(t, "node 2: its clock is off", headlines[0].Cause)
		require.Empty(t, CollectNodeProblems(s.Nodes).Below(headlines))
	}
}

func TestAFormerBrokerFailsTheCheckOnlyWithReplicas(t *testing.T) {
	former := report.Node{ID: 1, State: report.Active, Replicas: 1}
	former.Findings = []finding.Finding{{Code: report.CodeFormerBroker, Text: "drain it"}}
	s := &report.Cluster{Quorum: true, Nodes: []report.Node{former}, UnderReplicated: 1}
	require.Equal(t, "node 1: drain it", FirstProblem(s).Cause)
	s.Nodes[0].Replicas, s.UnderReplicated = 0, 0
	require.Nil(t, FirstProblem(s))
	require.Equal(t, "node 1: drain it", Headlines(s, nil)[0].Cause)
}

func TestAFullDiskGetsNoShorterRetentionWhileSomethingElseHelps(t *testing.T) {
	full := []cluster.BrokerID{1}
	stopBroker := func(s *report.Cluster) { s.Nodes[1].State = report.Fenced }
	for want, change := range map[string]func(*report.Cluster){
		"Cancel the moves that add": func(s *report.Cluster) { s.Partitions = []report.Partition{{Adding: full}} },
		"Wait for the moves":        func(s *report.Cluster) { s.Partitions = []report.Partition{{Removing: full}} },
		"Bring node 2 back": func(s *report.Cluster) {
			stopBroker(s)
			s.UnderMinISR = 1
		},
		"Otherwise shorten the retention": func(s *report.Cluster) {
			stopBroker(s) // the others commit without it
			s.Partitions = []report.Partition{{Adding: []cluster.BrokerID{2}}}
		},
	} {
		s := &report.Cluster{Quorum: true, Nodes: []report.Node{
			{ID: 1, State: report.Active, Full: []string{"/data"}}, {ID: 2, State: report.Active},
		}}
		change(s)
		remedy := fullDiskProblem(s).Remedy
		require.Contains(t, remedy, want)
		require.Equal(t, strings.Contains(want, "retention"), strings.Contains(remedy, "retention"), remedy)
	}
}

func TestAnUnfinishedCopyIsNotElectedWhileItsSourceRuns(t *testing.T) {
	for name, c := range map[string]struct {
		source string
		adding []cluster.BrokerID
		elect  bool
	}{
		"the source runs":    {report.Active, []cluster.BrokerID{2}, false},
		"the source is down": {report.Fenced, []cluster.BrokerID{2}, true},
		"no move":            {report.Active, nil, true},
	} {
		s := &report.Cluster{
			Quorum:  true,
			Offline: 1,
			Nodes:   []report.Node{{ID: 1, State: c.source}, {ID: 2, State: report.Active}},
			Partitions: []report.Partition{{
				Topic:  "t",
				Leader: cluster.NoBroker,
				Adding: c.adding,
				Copies: []report.SurvivingReplica{{Broker: 1, Error: "damaged"}, {Broker: 2, EndOffset: 5}},
			}},
		}
		remedy := CheckHealth(s, strings.TrimSpace).Remedy
		require.Equal(t, c.elect, strings.Contains(remedy, "cluster elect"), name)
		require.Equal(t, !c.elect, strings.Contains(remedy, "the log of broker 1 first"), name)
		if c.elect {
			require.Contains(t, remedy, OfflineRemedy(nil)+" If none will", name)
		}
	}
}

func TestOfflineRemedySaysWhyAMovesCopyIsNotElected(t *testing.T) {
	const why = "The copy of t-0 on broker 2 belongs to an unfinished move"
	offline := []report.Partition{{
		Topic:  "t",
		Leader: -1,
		Adding: []cluster.BrokerID{2},
		Copies: []report.SurvivingReplica{{Broker: 1, Error: "down"}, {Broker: 2, EndOffset: 5}},
	}}
	status := report.Cluster{Quorum: true, Partitions: offline, UnderReplicated: 1, Offline: 1}
	remedy := CheckHealth(&status, func(args string) string { return args }).Remedy
	require.Contains(t, remedy, why)
	require.Contains(t, remedy, "cluster elect t --partition 0 --without 1")
	offline[0].Adding = nil
	require.NotContains(t, OfflineRemedy(offline), why)
}

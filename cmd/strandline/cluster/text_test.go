package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/internal/hold"
)

func TestStatusListsFewInternalPartitions(t *testing.T) {
	var out strings.Builder
	printDegraded(&out, slices.Concat(
		slices.Repeat([]report.Partition{{Topic: "__consumer_offsets", UnderReplicated: true}}, 45),
		slices.Repeat([]report.Partition{{Topic: "__consumer_offsets", UnderMinISR: true}}, 5),
		slices.Repeat([]report.Partition{{Topic: "orders", UnderReplicated: true}}, 6),
	))
	require.Equal(t, 5, strings.Count(out.String(), "below min ISR"))
	require.Equal(t, 6, strings.Count(out.String(), "orders"))
	require.Equal(t, 5+maxListedInternalPartitions, strings.Count(out.String(), "__consumer_offsets"))
	require.Contains(t, out.String(), "and 42 more")
}

func TestPlanListsTheLargestMovesFirst(t *testing.T) {
	var out strings.Builder
	moves := append(slices.Repeat([]report.Move{{Topic: "__consumer_offsets"}}, maxListedPartitions),
		report.Move{Topic: "clicks", Bytes: 1}, report.Move{Topic: "orders", Bytes: 2})
	require.NoError(t, printPlan(&out, &report.RebalancePlan{Moves: moves}))
	require.Regexp(t, `reason\norders .*\nclicks .*\n__consumer_offsets `, out.String())
	require.Contains(t, out.String(), "and 2 more")
}

func TestCheckReadsTheFieldForAFullDisk(t *testing.T) {
	const phrase = "log directory /a is full, writes are refused: no space"
	for fields, want := range map[string]string{
		`"full":["any words","more"],"note":"other"`: "not healthy: node 2: any words; more",
		`"full":[],"note":"` + phrase + `"`:          "",
		`"note":"a replica is being opened"`:         "",
	} {
		var status report.Cluster
		require.NoError(t,
			json.Unmarshal([]byte(`{"quorum":true,"nodes":[{"id":2,"state":"active",`+fields+`}]}`), &status))
		err := healthError(&status)
		if want == "" {
			require.NoError(t, err, fields)
		} else {
			require.EqualError(t, err, want)
		}
	}
}

func TestStatusAdvisesNoElectionDuringARecovery(t *testing.T) {
	var out strings.Builder
	held := report.Partition{
		Topic:      "orders",
		Leader:     -1,
		Recovering: true,
		Copies:     []report.SurvivingReplica{{Broker: 1}},
	}
	require.NoError(t,
		printCluster(&client.Flags{}, &out, &report.Cluster{Quorum: true, Partitions: []report.Partition{held}}))
	require.Contains(t, out.String(), "tier recover --execute")
	require.NotContains(t, out.String(), "elect")
}

func TestStatusAdvisesNoRecoveryDuringAnAttachment(t *testing.T) {
	var out strings.Builder
	held := report.Partition{Topic: "orders", Leader: -1, Recovering: true, Attaching: true}
	require.NoError(t,
		printCluster(&client.Flags{}, &out, &report.Cluster{Quorum: true, Partitions: []report.Partition{held}}))
	require.Contains(t, out.String(), "tier attach --execute")
	require.NotContains(t, out.String(), "tier recover")
}

func TestStatusPrintsEachCauseOnce(t *testing.T) {
	const recovery = "run `strandline tier recover`; or else"
	needsRecovery := finding.Finding{Code: report.CodeNeedsRecovery, Text: recovery}
	status := report.Cluster{Quorum: true, Nodes: []report.Node{
		{ID: 1, Findings: []finding.Finding{needsRecovery}, Recovery: recovery, StoreError: "PUT a: no route"},
		{
			ID:         2,
			Findings:   []finding.Finding{{Text: "a disk is slow"}, needsRecovery},
			Recovery:   recovery,
			StoreError: "GET b: no route",
		},
		{ID: 3, Note: "a disk is slow"},
	}}
	for i := range int32(5) {
		status.Partitions = append(status.Partitions, report.Partition{
			Topic:     "t",
			Partition: i,
			Leader:    -1,
			Copies:    []report.SurvivingReplica{{Broker: 4, Error: "it refuses connections"}},
		})
	}
	var out strings.Builder
	require.NoError(t, printCluster(&client.Flags{}, &out, &status))
	require.Regexp(t, "^health +Not healthy: nodes 1,2: "+recovery+".\n.*nodes 1,2 cannot use the object store.\n.*PUT a",
		out.String())
	require.Contains(t, out.String(), "\nnodes 2,3: a disk is slow\n")
	for _, cause := range []string{"tier recover", "is slow", "no route", "refuses connections"} {
		require.Equal(t, 1, strings.Count(out.String(), cause), cause)
	}
}

func clusterText(t *testing.T, nodes ...report.Node) string {
	for i := range nodes {
		nodes[i].State = report.Active
	}
	var out strings.Builder
	require.NoError(t, printCluster(&client.Flags{}, &out, &report.Cluster{Quorum: true, Nodes: nodes}))
	return out.String()
}

func TestStatusPrintsTheStoresErrorOnceByItsCode(t *testing.T) {
	denied := finding.OfCause("no-access", "denied")
	paused := (&hold.Hold{Code: hold.StoreFails, Remedy: "mend it"}).Because(denied)
	node := report.Node{StoreError: "denied", StoreErrorCode: denied.Cause, Holds: report.Holds{{Hold: *paused}}}
	require.Equal(t, 1, strings.Count(clusterText(t, node), "denied"))
	require.Contains(t, clusterText(t, node), "mend it")

	node.StoreErrorCode = "" // as from release 0.9
	require.Equal(t, 2, strings.Count(clusterText(t, node), "denied"))
}

func TestStatusPrintsAnUnmountedStoreOnce(t *testing.T) {
	unmounted := hold.Hold{Code: "unmounted", Remedy: "mount it"}
	text := clusterText(t, report.Node{
		Recovery:       unmounted.String(),
		RecoveryCode:   unmounted.Code,
		StoreError:     unmounted.String(),
		StoreErrorCode: unmounted.Code,
		Findings:       []finding.Finding{{Code: report.CodeNeedsRecovery, Text: unmounted.String()}},
		Holds:          report.Holds{{Hold: unmounted}},
	})
	require.Equal(t, 1, strings.Count(text, "mount it"), text)
}

func TestAHeadlineHidesOnlyTheNoteThatItHas(t *testing.T) {
	failed := func(dirs ...string) (all []finding.Finding) {
		for _, dir := range dirs {
			all = append(all, finding.Finding{Code: report.CodeDirectoryOffline, Text: dir + " has failed"})
		}
		return all
	}
	text := clusterText(t, report.Node{ID: 1, Findings: failed("/a", "/b")}, report.Node{ID: 2, Findings: failed("/c")})
	for _, dir := range []string{"/a", "/b", "/c"} {
		require.Equal(t, 1, strings.Count(text, dir+" has failed"), text)
	}
}

func TestARebalanceWaitsOnlyForBrokersThatRun(t *testing.T) {
	broker := []string{"broker"}
	plan := report.RebalancePlan{Brokers: []report.BrokerLoad{
		{ID: 1},
		{ID: 2, Excluded: report.ExcludedDown},
		{ID: 3, Excluded: report.ExcludedDown},
		{ID: 4, Excluded: report.ExcludedDown},
		{ID: 5, Excluded: report.ExcludedDrained},
	}}
	status := report.Cluster{Nodes: []report.Node{
		{ID: 1, Roles: broker, State: report.Active, Answers: true},
		{ID: 2, Roles: broker, State: report.Fenced, Answers: true},
		{ID: 3, Roles: broker, State: report.Fenced},
		{ID: 4, Roles: broker, State: report.Stopping, Answers: true},
		{ID: 5, Roles: broker, State: report.Fenced, Answers: true, Drain: report.Drained},
		{ID: 6, Roles: broker, State: report.Starting, Answers: true},
		{ID: 7, Roles: []string{"controller"}, State: report.Active, Answers: true},
	}}
	require.Equal(t, "[2 6]", fmt.Sprint(joiningBrokers(&plan, &status)))
}

func TestStatusAdvisesNoElectionWhileAReplicaStarts(t *testing.T) {
	for state, elect := range map[string]bool{report.Starting: false, report.Fenced: true} {
		var status report.Cluster
		require.NoError(t,
			json.Unmarshal([]byte(`{"quorum":true,"nodes":[{"id":1,"state":"active"},{"id":2,"state":"`+state+`"}],
			"partitions":[{"topic":"t","leader":-1,"replicas":[1,2],"survivors":[{"broker":1},{"broker":2,"error":"x"}]}]}`),
				&status))
		var out strings.Builder
		require.NoError(t, printCluster(&client.Flags{}, &out, &status))
		for _, text := range []string{out.String(), ops.CheckHealth(&status, strings.TrimSpace).Remedy} {
			require.Equal(t, elect, strings.Contains(text, "cluster elect"), text)
			require.Equal(t, !elect, strings.Contains(text, "are starting: 2"), text)
		}
	}
}

func TestCheckCountsHiddenPartitions(t *testing.T) {
	require.ErrorContains(t, healthError(&report.Cluster{Quorum: true, UnderReplicated: 2}), "2 partitions not in sync")
}

package operating

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

func TestWaitingForMoves(t *testing.T) {
	t.Parallel()
	d := newDesk(t, nil, "", "", "", "")
	d.Start(1, 2, 3)
	d.CreateTopic("orders", 4, 3)
	check := d.fill("orders", 4, 48)
	d.Start(4)
	d.awaitHealth()
	copying := func(s report.Cluster) bool { return s.Moves != nil && len(s.Moves.Running) > 0 }

	const advice = "--rate 1MiB ends them within 10 min"
	d.plan() // waits until the brokers give their sizes
	require.NotContains(t, d.run("cluster rebalance"), advice)
	require.Contains(t, d.run("cluster rebalance --rate 1KiB"), advice)

	// At this rate, no copy ends.
	require.Contains(t, d.run("cluster rebalance --execute --rate 1KiB --no-wait"), advice)
	d.awaitStatus("a copy has begun", copying)
	require.Regexp(t, `\nmoves +rebalancing, \d partitions? left, at up to 1.0 KiB/s`, d.run("cluster status"))
	d.fails(1, "cluster status --check", "not healthy")
	kit.Eventually(t, kit.ClusterTimeout, "a wait ends for lack of progress", func() bool { // not for a slow answer
		_, stderr, code := d.try("cluster rebalance --execute --timeout 1s")
		require.Equal(t, 1, code, stderr)
		return strings.Contains(stderr, "no progress for 1s; the rebalance is NOT complete")
	})
	// A status has no moves if the controller answers late.
	hasRate := func(s report.Cluster) bool { return s.Moves != nil && s.Moves.Rate == 1<<10 }
	d.awaitStatus("a command without --rate has kept it", hasRate)

	// The new rate shows that the command has begun to wait.
	wait := d.begin("cluster rebalance --execute --rate 2KiB")
	d.awaitStatus("the command waits", func(s report.Cluster) bool { return s.Moves != nil && s.Moves.Rate == 2<<10 })
	require.JSONEq(t, `{"cancelled":true}`, d.run("cluster rebalance --cancel -o json"))
	out, code := wait()
	require.Equal(t, 1, code, out)
	require.Contains(t, out, "cancelled")
	require.Equal(t, []int{4, 4, 4, 0}, d.replicas())

	wait = d.begin("cluster drain 3 --rate 1KiB")
	d.awaitStatus("the drain copies", copying)
	require.Equal(t, report.Draining, d.status().Nodes[2].Drain)
	d.run("cluster drain 3 --cancel")
	out, code = wait()
	require.Equal(t, 1, code, out)
	require.Contains(t, out, advice)
	require.NotContains(t, out, "may go")
	require.Equal(t, []int{4, 4, 4, 0}, d.replicas())

	// The command's only bootstrap server is the controller, which dies.
	d.awaitHealth()
	controller := d.Controller()
	wait = desk{d.Cluster, t, []string{"-b", d.Node(controller).Addr}}.begin(fmt.Sprint("cluster drain --rate 1KiB ",
		controller))
	d.awaitStatus("the drain copies", copying)
	d.Node(controller).Kill()
	d.run(fmt.Sprint("cluster drain --rate 0 --no-wait ", controller))
	out, code = wait()
	require.Zero(t, code, out)
	d.forget(controller)
	require.Equal(t, []int{4, 4, 4}, d.replicas())
	check()
}

package operating

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// desk runs commands against a cluster.
type desk struct {
	*kit.Cluster
	t     *testing.T
	flags []string // that every command gets
}

// newDesk prepares a node for each rack. The first three vote.
func newDesk(t *testing.T, set map[string]string, racks ...string) desk {
	c := kit.NewCluster(t, 3, set)
	for i, rack := range racks {
		if i >= 3 {
			c.Add(nil)
		}
		if rack != "" {
			c.Nodes[i].Set("broker.rack", rack)
		}
	}
	return desk{Cluster: c, t: t, flags: []string{"-b", strings.Join(c.Addrs(), ",")}}
}

func (d desk) try(line string) (stdout, stderr string, code int) {
	return kit.Run(kit.Binary(d.t), slices.Concat(strings.Fields(line), d.flags)...)
}

func (d desk) run(line string) string {
	d.t.Helper()
	out, stderr, code := d.try(line)
	require.Zero(d.t, code, "%s: %s%s", line, out, stderr)
	return out
}

func (d desk) fails(code int, line, pattern string) {
	d.t.Helper()
	out, stderr, got := d.try(line)
	require.Equal(d.t, code, got, "%s: %s%s", line, out, stderr)
	require.Regexp(d.t, pattern, stderr, line)
}

// begin starts a command. Its result is in the returned function, which waits for it.
func (d desk) begin(line string) func() (output string, code int) {
	var out, stderr string
	var code int
	running := kit.NewWorkers(d.t)
	running.Go(func() { out, stderr, code = d.try(line) })
	return func() (string, int) {
		running.Wait()
		return out + stderr, code
	}
}

func (d desk) status() (s report.Cluster) {
	d.t.Helper()
	require.NoError(d.t, json.Unmarshal([]byte(d.run("cluster status -o json")), &s))
	return s
}

func (d desk) plan() (p report.RebalancePlan) {
	d.t.Helper()
	kit.Eventually(d.t, kit.ClusterTimeout, "all brokers give their sizes", func() bool {
		p = report.RebalancePlan{}
		require.NoError(d.t, json.Unmarshal([]byte(d.run("cluster rebalance -o json")), &p))
		return len(p.Unanswered) == 0
	})
	return p
}

// forget removes a node that has stopped.
func (d desk) forget(id int32) {
	d.t.Helper()
	d.awaitStatus("the node is fenced", func(s report.Cluster) bool {
		return s.Quorum && s.Nodes[id-1].State == report.Fenced
	})
	d.run(fmt.Sprint("cluster forget ", id))
}

func (d desk) awaitStatus(what string, ok func(report.Cluster) bool) {
	d.t.Helper()
	kit.Eventually(d.t, kit.ClusterTimeout, what, func() bool { return ok(d.status()) })
}

func (d desk) awaitHealth() {
	d.t.Helper()
	kit.Eventually(d.t, kit.ClusterTimeout, "the cluster is healthy", func() bool {
		_, _, code := d.try("cluster status --check")
		return code == 0
	})
}

// replicas counts the replicas of each node. A broker that did not reach the controller in time may have old counts.
func (d desk) replicas() (counts []int) {
	d.t.Helper()
	var current report.Cluster
	d.awaitStatus("the status is up to date", func(s report.Cluster) bool {
		current = s
		return s.Quorum
	})
	for _, n := range current.Nodes {
		counts = append(counts, n.Replicas)
	}
	return counts
}

// fill writes count records of 64 KiB to each partition, and returns a check that reads them.
func (d desk) fill(topic string, partitions int32, count int) (check func()) {
	values := func(p int32) []string {
		return kit.Numbered(fmt.Sprint(strings.Repeat("x", 64<<10), p), count)
	}
	for p := range partitions {
		d.Write(topic, p, values(p)...)
	}
	return func() {
		for p := range partitions {
			require.True(d.t, slices.Equal(values(p), d.Read(topic, p, count)), "the records of partition %d", p)
		}
	}
}

package mirror

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
	"strandline/internal/finding"
)

func TestMain(m *testing.M) { kit.MainInMemory(m) }

// side is one of the two clusters. The mirror is always named "old".
type side struct {
	*kit.Cluster
	t     *testing.T
	admin *kadm.Client
}

// start starts a cluster. Each setting is key=value.
func start(t *testing.T, nodes int, settings ...string) side {
	set := map[string]string{
		"offsets.topic.num.partitions":         "3",
		"transaction.state.log.num.partitions": "1",
		"group.initial.rebalance.delay.ms":     "0",
	}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		set[key] = value
	}
	c := kit.StartCluster(t, nodes, set)
	return side{c, t, kadm.NewClient(c.Client())}
}

// exits runs a command on the last node, which is not the mirror coordinator if there are several.
func (s side) exits(want int, line string) (stdout, stderr string) {
	s.t.Helper()
	stdout, stderr, code := s.Nodes[len(s.Nodes)-1].CLI("", strings.Fields(line)...)
	require.Equal(s.t, want, code, "%s:\n%s\n%s", line, stdout, stderr)
	return stdout, stderr
}

func (s side) run(line string) string {
	s.t.Helper()
	stdout, _ := s.exits(0, line)
	return stdout
}

func (s side) refuses(line, reason string) {
	s.t.Helper()
	_, stderr := s.exits(1, line)
	require.Contains(s.t, stderr, reason)
}

func (s side) create(source side, flags string) {
	s.t.Helper()
	s.run("mirror create old --source " + source.Node(1).Addr + " " + flags)
}

func (s side) promotion(exit int, args string) (p mirror.Promotion) {
	s.t.Helper()
	stdout, stderr := s.exits(exit, "mirror "+args+" -o json")
	require.NoError(s.t, json.Unmarshal([]byte(stdout), &p), stderr)
	return p
}

func (s side) mirrors() []mirror.Status {
	s.t.Helper()
	var all report.Mirrors
	kit.Eventually(s.t, kit.ClusterTimeout, "the status of the mirrors is printed", func() bool {
		stdout, stderr, _ := s.Nodes[len(s.Nodes)-1].CLI("", "mirror", "status", "-o", "json")
		if stdout == "" { // as during an election
			s.t.Log(stderr)
			return false
		}
		require.NoError(s.t, json.Unmarshal([]byte(stdout), &all), stderr)
		return true
	})
	return all.Mirrors
}

func (s side) await(what string, ok func(mirror.Status) bool) (last mirror.Status) {
	s.t.Helper()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("the last status: %+v", last)
		}
	}()
	kit.Eventually(s.t, kit.ClusterTimeout, what, func() bool {
		all := s.mirrors()
		if len(all) == 0 { // the broker may not know of a new mirror yet
			return false
		}
		last = all[0]
		return ok(last)
	})
	return last
}

func (s side) awaitTopic(name string, state mirror.TopicState) mirror.Status {
	s.t.Helper()
	return s.await("topic "+name+" is "+string(state), func(m mirror.Status) bool {
		return slices.ContainsFunc(m.Topics, func(t mirror.TopicStatus) bool { return t.Name == name && t.State == state })
	})
}

// awaitGroup waits for a comparison that is newer than the call.
func (s side) awaitGroup(name string, state mirror.GroupState) {
	s.t.Helper()
	s.await("group "+name+" is "+string(state), func(m mirror.Status) bool {
		return !has(m.Notes, "comparison-is-old") &&
			slices.ContainsFunc(m.Groups, func(g mirror.GroupStatus) bool { return g.Name == name && g.State == state })
	})
}

func (s side) awaitCopy(source side, topic string) {
	s.t.Helper()
	s.awaitTopic(topic, mirror.TopicCaughtUp)
	kit.AwaitMirrored(s.t, source.Client(), s.Client(), topic, mirrorcheck.Options{})
}

func (s side) commit(group, topic string, offset int64) {
	s.t.Helper()
	offsets := kadm.Offsets{topic: {0: {Topic: topic, At: offset, Metadata: "of " + group}}}
	require.NoError(s.t, s.admin.CommitAllOffsets(s.t.Context(), group, offsets))
}

func (s side) committed(group, topic string) kadm.Offset {
	s.t.Helper()
	offsets, err := s.admin.FetchOffsets(s.t.Context(), group)
	require.NoError(s.t, err)
	return offsets[topic][0].Offset
}

func has(findings []finding.Finding, code finding.Code) bool {
	return slices.ContainsFunc(findings, func(f finding.Finding) bool { return f.Code == code })
}

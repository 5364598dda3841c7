package process

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestLagOfAllGroups(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{
		"offsets.topic.num.partitions":   "4",
		"authorizer.class.name":          config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found": "true",
	}), t}
	require.Empty(t, s.does("", "group", "describe", "--all"))
	s.fails(2, "", []string{"group", "describe", "--all", "g"}, "--all")
	s.does("", "topic", "create", "t", "--partitions", "2")
	s.feed("t", 2, 0, 50)
	s.does("", "group", "reset-offsets", "secret", "--topic", "t", "--to", "earliest", "--execute")
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	require.NoError(t, err)
	defer cl.Close()
	for i := range int64(40) {
		offsets := kadm.OffsetsList{{Topic: "t", Partition: 0, At: 50 - i}, {Topic: "t", Partition: 1, At: 49}}.Offsets()
		require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(t.Context(), fmt.Sprintf("g%02d", i), offsets))
	}
	// A rule for another user denies the group to this one. The cluster still lists it.
	s.does("", "acl", "grant", "--principal", "other", "--operation", "Read", "--group", "secret")

	requests := func() (n float64) {
		for _, api := range []string{"FindCoordinator", "OffsetFetch", "ListOffsets", "DescribeGroups"} {
			n += s.Metric("strandline_request_duration_seconds_count", `api="`+api+`"`)
		}
		return n
	}
	before := requests()
	out, errOut, code := s.CLI("", "group", "list")
	require.Zero(t, code, errOut)
	require.Regexp(t, `(?m)^group +type +protocol +state +coordinator +lag$`, out)
	require.Regexp(t, `(?m)^g07 +classic +- +Empty +\d+ +8$`, out)
	require.Regexp(t, `(?m)^secret .* unknown$`, out)
	require.Contains(t, errOut, "GROUP_AUTHORIZATION_FAILED")
	listed := lines(s.does("", "group", "list", "-o", "json"))
	require.Contains(t, listed[7], `"totalLag":8}`)
	require.Contains(t, listed[40], `"totalLag":null,"lagError":"GROUP_AUTHORIZATION_FAILED`)

	described := lines(s.does("", "group", "describe", "--all", "-o", "json"))
	require.Len(t, described, 41)
	var g group
	require.NoError(t, json.Unmarshal([]byte(described[7]), &g))
	require.Equal(t, s.group("g07"), g)
	require.Contains(t, described[40], `"error":"GROUP_AUTHORIZATION_FAILED`)
	require.Positive(t, requests()-before)
	require.Less(t, requests()-before, 40.0, "four commands together send fewer requests than there are groups")
	text := s.does("", "group", "describe", "--all")
	require.Equal(t, 41, strings.Count(text, "total lag"))
	require.Regexp(t, `total lag +unknown`, text)
	s.fails(1, "", []string{"group", "describe", "secret"}, "GROUP_AUTHORIZATION_FAILED")
}

package process

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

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
	require.Equal(t, []string{"8"}, kit.JSONFields(listed[7], "totalLag"))
	require.Empty(t, kit.JSONFields(listed[7], "lagError"))
	require.Equal(t, []string{"null"}, kit.JSONFields(listed[40], "totalLag"))
	require.Contains(t, keysOf(t, listed[40])["lagError"], "GROUP_AUTHORIZATION_FAILED")

	described := lines(s.does("", "group", "describe", "--all", "-o", "json"))
	require.Len(t, described, 41)
	var g group
	require.NoError(t, json.Unmarshal([]byte(described[7]), &g))
	require.Equal(t, s.group("g07"), g)
	require.Contains(t, keysOf(t, described[40])["error"], "GROUP_AUTHORIZATION_FAILED")
	require.Positive(t, requests()-before)
	require.Less(t, requests()-before, 40.0, "four commands together send fewer requests than there are groups")
	text := s.does("", "group", "describe", "--all")
	require.Equal(t, 41, strings.Count(text, "total lag"))
	require.Regexp(t, `total lag +unknown`, text)
	s.fails(1, "", []string{"group", "describe", "secret"}, "GROUP_AUTHORIZATION_FAILED")
}

func TestDescribeGivesTheAgeOfTheLagAndTheReasonOfARebalance(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{
		"offsets.topic.num.partitions":     "1",
		"group.initial.rebalance.delay.ms": "0",
		"authorizer.class.name":            config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found":   "true",
	}), t}
	s.does("", "topic", "create", "t", "--partitions", "1")
	written := time.Now().Add(-5*time.Hour - time.Minute)
	s.does(fmt.Sprintf(`{"value":"v","timestamp":%d}`, written.UnixMilli()), "produce", "t", "--input", "json")
	for _, name := range []string{"calm", "restless"} {
		s.does("", "group", "reset-offsets", name, "--topic", "t", "--to", "earliest", "--execute")
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.ClientID("app"))
	require.NoError(t, err)
	defer cl.Close()
	join := func(name string) string {
		req := kmsg.NewPtrJoinGroupRequest()
		req.Group = name
		req.InstanceID = new("i")
		req.Reason = new("<b>\nstarted")
		req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 600_000, 600_000
		req.ProtocolType, req.Protocols = "test", []kmsg.JoinGroupRequestProtocol{{Name: "p"}}
		resp, err := req.RequestWith(t.Context(), cl)
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
		return resp.MemberID
	}
	join("once")
	leave := kmsg.NewPtrLeaveGroupRequest()
	leave.Group = "restless"
	leave.Members = []kmsg.LeaveGroupRequestMember{{MemberID: join("restless"), Reason: new("poll timeout")}}
	_, err = leave.RequestWith(t.Context(), cl)
	require.NoError(t, err)
	join("restless")

	run := func(line string) string { return s.does("", strings.Fields(line+" --timeout 5m")...) }
	text := run("group describe restless")
	require.Regexp(t, `rebalances +3 in the last `, text)
	require.Regexp(t, `last rebalance .* joined, saying "<b>\\nstarted"; client app, host /\S+, member i-`, text)
	require.Regexp(t, `last departure .* left, saying "poll timeout"`, text)
	require.Regexp(t, `(?s)behind +5 h .* 5h\d+min\n`, text)
	calm := keysOf(t, run("group describe calm -o json"))
	require.EqualValues(t, 1, calm["totalLag"])
	require.InDelta(t, 18_500_000, calm["lagMs"], 500_000)
	require.Subset(t, calm["rebalances"], keysOf(t, `{"count":0}`))
	require.Regexp(t, `^group .*\nrestless +classic +\w+ +3 .*\nonce .*\n$`, run("group list --rebalanced"))
	_, table, _ := strings.Cut(text, "\n\n")
	s.does(table, "group", "reset-offsets", "calm", "--from-file", "-")
	kit.Eventually(t, time.Minute, "the console shows the reason as text", func() bool {
		_, page := s.Get("/console/group?name=restless")
		return strings.Contains(page, `&lt;b&gt;\nstarted`)
	})

	run("acl grant --principal ANONYMOUS --operation Describe --topic t")
	kit.Eventually(t, time.Minute, "the age is left out", func() bool {
		return strings.Contains(run("group describe calm"), "unknown; the age needs the right Read")
	})
	require.Subset(t, keysOf(t, run("group describe calm -o json")), keysOf(t, `{"totalLag":1,"lagMs":null}`))
	run("acl grant --principal other --operation Read --group restless")
	kit.Eventually(t, time.Minute, "the denied group is left out", func() bool {
		out, errOut, code := s.CLI("", "group", "list", "--rebalanced")
		return code == 0 && !strings.Contains(out, "restless") && strings.Contains(errOut, "you may not describe")
	})
}

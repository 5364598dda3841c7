package group

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	ops "strandline/admin/group"
	"strandline/admin/output"
)

func TestErrorsOfGroups(t *testing.T) {
	require.Equal(t, "`strandline group describe 'a b' --members`", client.DescribeMembersCommand("a b"))
	for _, err := range []*kerr.Error{
		kerr.GroupIDNotFound, kerr.NonEmptyGroup, kerr.InvalidGroupID, kerr.GroupAuthorizationFailed, kerr.UnknownMemberID,
	} {
		text := client.ExplainError(client.GroupError("billing", err, ""))
		require.True(t, strings.HasPrefix(text, err.Message+": "), text)
		require.Contains(t, text, "billing")
		require.NotContains(t, text, "%!")
		require.ErrorIs(t, client.GroupError("billing", err, ""), err)
	}
	for k := range client.GroupErrorAdvice {
		require.NotContains(t, client.GroupError("g", k, "").Error(), "%!")
	}
	require.Equal(t, "INVALID_REQUEST: group g: it is no good",
		client.ExplainError(client.GroupError("g", kerr.InvalidRequest, "it is no good")))
	require.NoError(t, client.GroupError("g", nil, ""))

	var f output.Failures
	require.NoError(t, f.Err())
	f.Add("a", 0, kerr.UnknownTopicOrPartition)
	f.Add("b", 0, kerr.UnknownTopicOrPartition)
	f.Add("a", 2, kerr.UnknownTopicOrPartition)
	f.Add("a", 3, errors.New("else"))
	require.Equal(t, []string{
		"topic a partition 0, 2; topic b partition 0: " + kerr.UnknownTopicOrPartition.Error(), "topic a partition 3: else",
	}, strings.Split(f.Err().Error(), "\n"))
}

func TestAssignmentText(t *testing.T) {
	require.Equal(t, "a:0,3;b:1",
		assignmentText([]ops.Assignment{{Topic: "a", Partitions: []int32{0, 3}}, {Topic: "b", Partitions: []int32{1}}}))
}

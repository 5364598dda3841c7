package api_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/extension"
	"strandline/broker/group"
	"strandline/broker/security/authorizer"
	"strandline/integration/kit/memnet"
)

// trim deletes the records below an offset in a topic's first partitions.
func trim(c *client, topic string, partitions int32, offset int64) {
	asked := kmsg.DeleteRecordsRequestTopic{Topic: topic}
	for p := range partitions {
		asked.Partitions = append(asked.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: p, Offset: offset})
	}
	ask[*kmsg.DeleteRecordsResponse](c, &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{asked}}, 2)
}

func TestAnAnonymousTrimGetsOneLineUnlessItIsThatOfStreams(t *testing.T) {
	var lines auditLines
	k := newKit(t, nil, lines.attach)
	k.topic("t", 3)
	c := k.dial()
	trim(c, "t", 3, 0)
	line := lines.take()
	require.Equal(t, 1, strings.Count(line, "\n"))
	require.Regexp(t, `ANONYMOUS .*t-0 below offset 0; .*t-2 below offset 0" result=NONE topic=t .*event=change`, line)
	k.topic("billing-subscription-response-topic", 1)
	trim(c, "billing-subscription-response-topic", 1, 0)
	require.NotEmpty(t, lines.take())
	c.format = kmsg.NewRequestFormatter(kmsg.FormatterClientID("app-1-admin"))
	for _, topic := range []string{"app-counts-repartition", "app-join-subscription-response-topic"} {
		k.topic(topic, 1)
		trim(c, topic, 1, 0)
		require.Empty(t, lines.take())
	}
}

func TestAFetchBelowTheLogStartIsLoggedOnce(t *testing.T) {
	var lines auditLines
	k := newKit(t, nil, func(cfg *api.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil)) })
	id := k.topic("t", 1)
	c := k.dial()
	ask[*kmsg.ProduceResponse](c, produceRequest(1, "t", id, map[int32][]byte{0: batch(now(), "a", "b", "c", "d")}), 9)
	trim(c, "t", 1, 4)
	logOfFetch := func(offset int64) string {
		resp := ask[*kmsg.FetchResponse](c, fetchRequest("t", id, offset), 12)
		require.Equal(t, kerr.OffsetOutOfRange.Code, resp.Topics[0].Partitions[0].ErrorCode)
		return lines.take()
	}
	require.NotContains(t, logOfFetch(9), "skipped")
	require.Regexp(t, "topic=t partition=0 .*offset=1 log_start_offset=4 skipped=3 ", logOfFetch(1))
	require.Empty(t, logOfFetch(1))
}

func TestARunOfAnActionGetsOneLineOverAllItsConnections(t *testing.T) {
	var lines auditLines
	k := newKit(t, nil, lines.attach, func(cfg *api.Config) {
		cfg.RunAction = func(context.Context, authorizer.Rights, string, []byte) []byte { return []byte(`{"status":200}`) }
	})
	logOfRun := func(run string) string {
		req := &kmsg.ElectLeadersRequest{ElectionType: extension.AdminActionElectionType}
		req.UnknownTags.Set(extension.Tag, []byte("/tier/flush?run="+run))
		ask[*kmsg.ElectLeadersResponse](k.dial(), req, 2)
		return lines.take()
	}
	require.Contains(t, logOfRun("a"), `api=ElectLeaders item="action /tier/flush" result=NONE action=/tier/flush`)
	require.Empty(t, logOfRun("a"))
	require.NotEmpty(t, logOfRun("b"))
}

func TestOnlyTheResetCommandCommitsAsAnOperator(t *testing.T) {
	k := newKit(t, nil)
	k.topic("t", 1)
	byOperator := func(software, metadata string) bool {
		c := k.dial()
		ask[*kmsg.ApiVersionsResponse](
			c,
			&kmsg.ApiVersionsRequest{ClientSoftwareName: software, ClientSoftwareVersion: "1"},
			3,
		)
		partitions := []kmsg.OffsetCommitRequestTopicPartition{{Metadata: &metadata}}
		topics := []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}}
		ask[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: topics}, 8)
		return k.groups.asked.(group.CommitRequest).ByOperator
	}
	require.True(t, byOperator(extension.CLISoftwareName, ""))
	require.False(t, byOperator(extension.CLISoftwareName, "table 0a1b2c3d"))
	require.False(t, byOperator("apache-kafka-java", ""))
}

func TestAResetListsTheOffsetsThatMove(t *testing.T) {
	var lines auditLines
	k := newKit(t, nil, lines.attach)
	k.topic("t", 2)
	c := k.dial()
	k.groups.commit = group.CommitResponse{
		Partitions: []error{nil, nil},
		Reset:      []group.OffsetMove{{From: 5, To: 5}, {From: 5, To: 1}},
	}
	topics := []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}, {Partition: 1}}},
	}
	ask[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{Group: "g", Topics: topics}, 8)
	require.Regexp(t, `item="partition t-1 from offset 5 to 1" .*reset=inferred`, lines.take())
	txnTopics := []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}, {Partition: 1}}},
	}
	ask[*kmsg.TxnOffsetCommitResponse](c, &kmsg.TxnOffsetCommitRequest{Group: "g", Topics: txnTopics}, 3)
	require.Regexp(
		t,
		`api=TxnOffsetCommit item="partition t-1 from offset 5 to 1" .*if the transaction commits`,
		lines.take(),
	)
}

func TestAnAutomaticCreationSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the response waits only three seconds for the creation
		var lines auditLines
		k := newKitOn(t, memnet.New().Host("broker"), nil, lines.attach)
		ask[*kmsg.MetadataResponse](k.dial(), metadataRequest(true, "t"), 12)
		require.Contains(t, lines.take(), `values="created automatically" topic=t`)
	})
}

package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (k *kit) errorCounts() map[string]float64 {
	families, err := k.registry.Gather()
	require.NoError(k.t, err)
	counts := map[string]float64{}
	for _, f := range families {
		if f.GetName() == "strandline_request_errors_total" {
			for _, m := range f.Metric {
				counts[m.Label[0].GetValue()+" "+m.Label[1].GetValue()] = m.Counter.GetValue()
			}
		}
	}
	return counts
}

func TestErrorsAreCountedByAPIAndName(t *testing.T) {
	k := newKit(t, nil)
	id := k.topic("t", 1)
	c := k.dial()
	ask[*kmsg.ProduceResponse](c, produceRequest(1, "t", id, map[int32][]byte{0: batch(now(), "v")}), 9)
	ask[*kmsg.FetchResponse](c, fetchRequest("t", id, 0), 12)
	ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
	require.Empty(t, k.errorCounts())

	// This response waits for the sync of partition 0.
	synced := k.topic("synced", 1, "flush.messages", "1")
	ask[*kmsg.ProduceResponse](c, produceRequest(-1, "synced", synced, map[int32][]byte{0: batch(now(), "v"), 1: nil}), 9)
	ask[*kmsg.ProduceResponse](c, produceRequest(1, "t", id, map[int32][]byte{1: nil, 2: nil}), 9)
	ask[*kmsg.FetchResponse](c, fetchRequest("t", id, 99, 0), 12)
	session := fetchRequest("t", id, 0)
	session.SessionID, session.SessionEpoch = 77, 3
	ask[*kmsg.FetchResponse](c, session, 12)
	ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("a b")}}}, 9)
	ask[*kmsg.ListOffsetsResponse](c, &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "none", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 0}, {Partition: 1}}},
	}}, 7)
	ask[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{ClientSoftwareName: "?"}, 3)
	for _, version := range []int16{3, 4} { // one key, and a list of keys
		ask[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{
			CoordinatorType: 9,
			CoordinatorKey:  "g",
			CoordinatorKeys: []string{"g"},
		}, version)
	}
	c.send(produceRequest(0, "t", id, map[int32][]byte{0: nil}), 9)
	c.closed()
	require.Equal(t, map[string]float64{
		"Produce UNKNOWN_TOPIC_OR_PARTITION":     3,
		"Produce INVALID_RECORD":                 1,
		"Fetch OFFSET_OUT_OF_RANGE":              1,
		"Fetch UNKNOWN_TOPIC_OR_PARTITION":       1,
		"Fetch FETCH_SESSION_ID_NOT_FOUND":       1,
		"Metadata INVALID_TOPIC_EXCEPTION":       1,
		"ListOffsets UNKNOWN_TOPIC_OR_PARTITION": 2,
		"ApiVersions INVALID_REQUEST":            1,
		"FindCoordinator INVALID_REQUEST":        2,
	}, k.errorCounts())
}

package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/image"
)

func TestMarkerWithANegativeEpochIsRefused(t *testing.T) {
	k := newKit(t, nil)
	k.mu.Lock()
	k.apply(image.Empty().BaseLevelRecords()...)
	k.mu.Unlock()
	id := k.topic("t", 1)
	c := k.dial()
	mark := func(producer int64, epoch int16) int16 {
		req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID:    producer,
			ProducerEpoch: epoch,
			Topics:        []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
		}}}
		return ask[*kmsg.WriteTxnMarkersResponse](c, req, 1).Markers[0].Topics[0].Partitions[0].ErrorCode
	}
	require.Equal(t, kerr.InvalidProducerEpoch.Code, mark(1, -1))
	require.Equal(t, kerr.InvalidProducerEpoch.Code, mark(2, -7))
	require.Zero(t, mark(3, 0))
	require.EqualValues(t, 1,
		ask[*kmsg.FetchResponse](c, fetchRequest("t", id, 0), 12).Topics[0].Partitions[0].HighWatermark)
}

package api_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/partition"
)

func TestBatchesBehindARefusedOneAreRetriable(t *testing.T) {
	for _, refusal := range []error{partition.ErrNotLeader, partition.ErrNotEnoughReplicas, partition.ErrStorage} {
		k := newKit(t, nil)
		var outcome atomic.Pointer[error]
		refused, other := newDouble(k, 0, 10), newDouble(k, 0, 10)
		refused.commit = func(partition.AppendRequest) (partition.AppendResult, api.PendingAck, error) {
			return partition.AppendResult{}, nil, *outcome.Load()
		}
		other.commit = refused.commit
		id, c := doubles(k, refused, other), k.dial()
		produce := func(c *client, index int32, err error) error {
			outcome.Store(&err)
			req := produceRequest(-1, "t", id, map[int32][]byte{index: batch(now(), "v")})
			return kerr.ErrorForCode(ask[*kmsg.ProduceResponse](c, req, 7).Topics[0].Partitions[0].ErrorCode)
		}
		gap := partition.ErrOutOfOrderSequence

		require.True(t, kerr.IsRetriable(produce(c, 0, refusal)))
		require.Equal(t, kerr.OutOfOrderSequenceNumber, produce(c, 1, gap), "another partition")
		require.Equal(t, kerr.OutOfOrderSequenceNumber, produce(k.dial(), 0, gap), "another connection")
		for range 4 {
			require.Equal(t, kerr.NotEnoughReplicas, produce(c, 0, gap))
		}
		require.Equal(t, kerr.OutOfOrderSequenceNumber, produce(c, 0, gap), "no producer has more in flight")
	}
}

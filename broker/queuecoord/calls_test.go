package queuecoord

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/queue"
	"strandline/internal/cluster"
	"strandline/internal/varint"
)

func TestCallsAndRepliesSurviveTheWire(t *testing.T) {
	span := queue.OffsetRange{First: 3, End: 9}
	c := call{
		kind:   kindRefresh,
		key:    group.QueueKey{Group: "g", Topic: cluster.TopicID{1}, Partition: 2},
		epoch:  4,
		member: "m",
		number: 5,
		offer:  queue.Candidates{OffsetRange: span, Batches: []queue.OffsetRange{span}, MaxRecords: 6, Exact: true},
		acks:   []queue.Ack{{OffsetRange: span, Type: queue.Reject}},
		bytes:  []byte("b"),
	}
	encoded := c.appendTo(nil)
	older := varint.NewReader(encoded[:len(encoded)-1])
	require.Equal(t, c, readCall(older), "release 0.14 sends no closing flag")
	require.False(t, older.Failed())
	c.closing = true
	require.Equal(t, c, readCall(varint.NewReader(c.appendTo(nil))))
	for _, err := range replyErrors {
		sent := reply{
			err:        err,
			next:       7,
			sequence:   8,
			deliveries: []queue.Delivery{{OffsetRange: span, Count: 2}},
			bytes:      []byte("b"),
		}
		got := readReply(varint.NewReader(sent.appendTo(nil)))
		require.ErrorIs(t, got.err, err)
		got.err = err
		require.Equal(t, sent, got)
	}
}

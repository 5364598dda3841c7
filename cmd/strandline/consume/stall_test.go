package consume

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
)

// refusingBroker leads partition 0 of topic t, and answers each Fetch with its error code.
type refusingBroker struct{ code int16 }

func (b refusingBroker) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	go b.serve(far)
	return near, nil
}

func (b refusingBroker) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		header := kbin.Reader{Src: frame}
		response := b.answer(kmsg.Key(header.Int16()))
		response.SetVersion(header.Int16())
		body := response.AppendTo(kbin.AppendInt32(nil, header.Int32()))
		if _, err := conn.Write(kbin.AppendBytes(nil, body)); err != nil {
			return
		}
	}
}

// answer offers only versions whose response headers have no tags.
func (b refusingBroker) answer(key kmsg.Key) kmsg.Response {
	switch key {
	case kmsg.Metadata:
		partition := kmsg.MetadataResponseTopicPartition{Leader: 1}
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "broker", Port: 9092}},
			Topics: []kmsg.MetadataResponseTopic{
				{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{partition}},
			},
		}
	case kmsg.ListOffsets:
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 100}}},
		}}
	case kmsg.Fetch:
		time.Sleep(50 * time.Millisecond) // the fake clock would stand still if a client could repeat this at once
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{
			{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: b.code}}},
		}}
	}
	return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 4},
		{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 4},
		{ApiKey: kmsg.ListOffsets.Int16(), MaxVersion: 2},
		{ApiKey: kmsg.Fetch.Int16(), MaxVersion: 6},
	}}
}

func TestAStalledReadReportsTheBrokersAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		code int16
		want *kerr.Error
		says string
	}{
		"damage":        {kerr.CorruptMessage.Code, kerr.CorruptMessage, "partition 0 is damaged at offset 40"},
		"storage error": {kerr.KafkaStorageError.Code, kerr.RequestTimedOut, "gave KAFKA_STORAGE_ERROR"},
		"no records":    {0, kerr.RequestTimedOut, "none came within 3s; check"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := consumeFlags{Flags: client.FlagsWithDialer(refusingBroker{c.code}.dial, "broker:9092", 3*time.Second)}
				err := f.findInSpans(t.Context(), "t", map[int32]offsetSpan{0: {from: 40, end: 100}}, nil)
				require.ErrorIs(t, err, c.want)
				require.ErrorContains(t, err, c.says)
				time.Sleep(time.Second) // the broker finishes its last answers
			})
		})
	}
}

func TestAReadWithoutAnEndWaitsForDamageToHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := refusingBroker{kerr.CorruptMessage.Code}
		f := consumeFlags{Flags: client.FlagsWithDialer(broker.dial, "broker:9092", 3*time.Second)}
		from := kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(40)}})
		ctx, c, err := f.newConsumer(t.Context(), "t", nil, from)
		require.NoError(t, err)
		for range 3 {
			fetches, err := f.fetch(ctx, c, nil, nil, false)
			require.NoError(t, err)
			require.ErrorIs(t, fetches.Err(), kerr.CorruptMessage)
			require.NoError(t, f.fatalFetchError("group", fetches))
		}
		require.Equal(t, []int32{0}, c.warnedOfDamage)
		c.Shutdown()
		time.Sleep(time.Second) // the broker finishes its last answers
	})
}

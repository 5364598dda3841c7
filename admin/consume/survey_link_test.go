package consume

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

const linkPartitions, linkOffsets, linkRecordBytes = 24, 40, 16 << 10

// distantBroker serves topic t over a slow link. Each offset is a batch.
type distantBroker struct {
	bytesPerSecond int
	// fault, if set, gets the number of each Fetch. It can make the broker close the connection, or send no records.
	fault   func(fetch int32) (closes, empty bool)
	fetches atomic.Int32
}

func (d *distantBroker) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	go d.serve(far)
	return near, nil
}

func (d *distantBroker) serve(conn net.Conn) {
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
		req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		req.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		clientIDBytes := max(int16(binary.BigEndian.Uint16(frame[8:])), 0)
		_ = req.ReadFrom(frame[10+clientIDBytes:]) // only ApiVersions has a flexible version, and its fields do not matter
		resp := d.answer(req)
		if resp == nil {
			return
		}
		out := resp.AppendTo(append(make([]byte, 4), frame[4:8]...))
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		time.Sleep(20*time.Millisecond + time.Duration(len(out))*time.Second/time.Duration(d.bytesPerSecond))
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

func (d *distantBroker) answer(req kmsg.Request) kmsg.Response {
	switch resp := req.ResponseKind().(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: kmsg.Fetch.Int16(), MaxVersion: 11},
			{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 7},
			{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 3},
		}
		return resp
	case *kmsg.MetadataResponse:
		resp.Brokers = []kmsg.MetadataResponseBroker{{Host: "far", Port: 9092}}
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic = new("t")
		for p := range int32(linkPartitions) {
			topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: p})
		}
		resp.Topics = append(resp.Topics, topic)
		return resp
	case *kmsg.FetchResponse:
		var closes, empty bool
		fetch := d.fetches.Add(1)
		if d.fault != nil {
			closes, empty = d.fault(fetch)
		}
		if closes {
			return nil
		}
		topic := kmsg.FetchResponseTopic{Topic: "t"}
		for _, asked := range req.(*kmsg.FetchRequest).Topics[0].Partitions {
			p := kmsg.FetchResponseTopicPartition{Partition: asked.Partition}
			for o := asked.FetchOffset; !empty && o < linkOffsets && len(p.RecordBatches) < int(asked.PartitionMaxBytes); o++ {
				b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: cluster.Offset(o)})
				b.Add(1, nil, make([]byte, linkRecordBytes))
				p.RecordBatches = append(p.RecordBatches, b.Build()...)
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
		return resp
	}
	return nil
}

// readAll reads every partition with a timeout of five seconds, and requires each batch once and in order.
func (d *distantBroker) readAll(t *testing.T) (done int64, took time.Duration, _ error) {
	var ranges []Range
	for p := range int32(linkPartitions) {
		ranges = append(ranges, Range{p, 0, linkOffsets})
	}
	survey := Survey{
		Flags:    client.FlagsWithDialer(d.dial, "far:9092", 5*time.Second),
		Topic:    "t",
		Progress: func(offsets, _, _ int64) { done = offsets },
	}
	next, began := map[int32]cluster.Offset{}, time.Now()
	err := survey.Read(t.Context(), ranges, func(partition int32, b recordbatch.Batch) bool {
		require.Equal(t, next[partition], b.BaseOffset())
		next[partition] = b.NextOffset()
		return true
	})
	took = time.Since(began)
	time.Sleep(time.Minute) // lets the broker's goroutines end
	return done, took, err
}

func TestASurveyFitsItsFetchesToTheLink(t *testing.T) {
	for bytesPerSecond, fetchesMax := range map[int]int32{30_000: 300, 1_000_000: 60, 100_000_000: 15} {
		synctest.Test(t, func(t *testing.T) {
			broker := &distantBroker{bytesPerSecond: bytesPerSecond}
			done, _, err := broker.readAll(t)
			require.NoError(t, err, bytesPerSecond)
			require.EqualValues(t, linkPartitions*linkOffsets, done)
			require.LessOrEqual(t, broker.fetches.Load(), fetchesMax, bytesPerSecond)
		})
	}
}

func TestASurveyGivesUpOnlyOnAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := &distantBroker{bytesPerSecond: 1_000_000}
		broker.fault = func(fetch int32) (closes, empty bool) { return fetch%7 == 0, fetch%5 == 0 }
		done, took, err := broker.readAll(t)
		require.NoError(t, err)
		require.EqualValues(t, linkPartitions*linkOffsets, done)
		require.Greater(t, took, 15*time.Second)

		broker = &distantBroker{bytesPerSecond: 1_000_000}
		broker.fault = func(fetch int32) (closes, empty bool) { return false, fetch > 3 }
		done, took, err = broker.readAll(t)
		require.ErrorIs(t, err, kerr.RequestTimedOut)
		require.Positive(t, done)
		require.InDelta(t, 6, took.Seconds(), 1)
	})
}

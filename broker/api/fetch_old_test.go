package api_test

import (
	"encoding/binary"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit/memnet"
	"strandline/metadata/config"
)

// The bounds on what converted answers take: of one, and of all.
const (
	oldAnswerBytes  = 8 << 20
	oldAnswersBytes = 64 << 20
)

func legacy(b *config.Broker) { b.LegacyClients = true }

// count is the value of a counter with this label.
func (k *kit) count(name, label string) int {
	k.t.Helper()
	families, err := k.registry.Gather()
	require.NoError(k.t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && m.GetLabel()[0].GetValue() == label {
				return int(m.GetCounter().GetValue())
			}
		}
	}
	return 0
}

// messages are the offsets in a message set.
func messages(t testing.TB, set []byte) []int64 {
	t.Helper()
	var out []int64
	for m, err := range recordbatch.NewDecoder(1 << 24).Messages(set) {
		require.NoError(t, err)
		out = append(out, int64(m.Offset))
	}
	return out
}

// hungry asks for everything from several partitions.
func hungry(id [16]byte, partitions int) *kmsg.FetchRequest {
	req := fetchRequest("t", id, make([]int64, partitions)...)
	req.MaxBytes = 1 << 30
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].PartitionMaxBytes = 1 << 30
	}
	return req
}

func TestOnlyOldProduceAndFetchNeedTheKey(t *testing.T) {
	k := newKit(t, nil)
	c := k.dial()
	lowest := map[int16]int16{}
	for _, a := range ask[*kmsg.ApiVersionsResponse](c, kmsg.NewPtrApiVersionsRequest(), 0).ApiKeys {
		lowest[a.ApiKey] = a.MinVersion
	}
	for key, advertised := range map[kmsg.Key]int16{kmsg.ListOffsets: 1, kmsg.OffsetCommit: 2, kmsg.OffsetFetch: 1} {
		require.Equal(t, advertised, lowest[key.Int16()], key.Name())
		for version := range advertised {
			ask[kmsg.Response](c, key.Request(), version)
		}
	}
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.CreateTopics} {
		c = k.dial()
		c.send(key.Request(), 1)
		c.closed()
	}
	needsKey := map[string]bool{}
	for _, r := range k.server.Clients().Refusals(time.Now()) {
		needsKey[r.API] = r.NeedsLegacyKey
	}
	require.Equal(t, map[string]bool{"Produce": true, "Fetch": true, "CreateTopics": false}, needsKey)
}

// A converted answer holds at most 8 MiB. Up to Fetch version 2 it may exceed that
// by one message.
func TestAnOldAnswerIsBounded(t *testing.T) {
	k := newKit(t, legacy)
	id := doubles(k, newDouble(k, 150, 100_000), newDouble(k, 150, 100_000))
	c := k.dial()
	for version := range int16(4) {
		before := k.count("strandline_converted_records_total", "down")
		resp := ask[*kmsg.FetchResponse](c, hungry(id, 2), version)
		bytes, records, most := 0, 0, oldAnswerBytes
		if version < 3 {
			most += 100_100 // each partition yields a message, until the bound is passed
		}
		for _, p := range resp.Topics[0].Partitions {
			require.Zero(t, p.ErrorCode)
			require.Equal(t, int64(150), p.HighWatermark)
			for i, o := range messages(t, p.RecordBatches) {
				require.Equal(t, int64(i), o)
				records++
			}
			bytes += len(p.RecordBatches)
		}
		require.LessOrEqual(t, bytes, most, "version %d", version)
		require.Greater(t, bytes, oldAnswerBytes-200_000, "version %d", version)
		require.Equal(t, records, k.count("strandline_converted_records_total", "down")-before)
	}
	require.Zero(t, k.count("strandline_limit_hits_total", api.LimitConvertedBytes))
}

// Clients that do not read their answers keep the others' from being made, and
// no longer than that. On the real clock, a busy machine would make the server
// take these clients for frozen, and close them.
func TestOldAnswersTogetherAreBounded(t *testing.T) {
	synctest.Test(t, oldAnswersTogetherAreBounded)
}

func oldAnswersTogetherAreBounded(t *testing.T) {
	k := newKitOn(t, memnet.New().Host("broker"), legacy)
	id := doubles(k, newDouble(k, 90, 100_000))
	var slow []*client
	var sizes []int
	for range oldAnswersBytes / oldAnswerBytes {
		c := k.dial()
		c.send(hungry(id, 1), 3)
		require.NoError(t, c.c.SetReadDeadline(time.Now().Add(patience)))
		var size [4]byte
		_, err := io.ReadFull(c.c, size[:]) // it is made, and being sent
		require.NoError(t, err)
		slow, sizes = append(slow, c), append(sizes, int(binary.BigEndian.Uint32(size[:])))
		require.Greater(t, sizes[len(sizes)-1], oldAnswerBytes-200_000)
	}
	require.Zero(t, k.count("strandline_limit_hits_total", api.LimitConvertedBytes))
	c := k.dial()
	req := hungry(id, 1)
	req.MaxWaitMillis = 50
	p := ask[*kmsg.FetchResponse](c, req, 3).Topics[0].Partitions[0]
	require.Zero(t, p.ErrorCode)
	require.Empty(t, p.RecordBatches)
	require.Equal(t, int64(90), p.HighWatermark)
	require.Equal(t, 1, k.count("strandline_limit_hits_total", api.LimitConvertedBytes))
	// Today's formats need no memory.
	require.NotEmpty(t, ask[*kmsg.FetchResponse](c, hungry(id, 1), 4).Topics[0].Partitions[0].RecordBatches)
	require.NoError(t, slow[0].c.SetReadDeadline(time.Now().Add(patience)))
	_, err := io.CopyN(io.Discard, slow[0].c, int64(sizes[0]))
	require.NoError(t, err)
	p = ask[*kmsg.FetchResponse](c, hungry(id, 1), 3).Topics[0].Partitions[0]
	require.Len(t, messages(t, p.RecordBatches), oldAnswerBytes/(len(p.RecordBatches)/len(messages(t, p.RecordBatches))))
	for _, c := range slow {
		require.NoError(t, c.c.Close())
	}
}

// Old clients never see transaction markers. They get the records after the
// markers, or nothing at the log's end.
func TestControlBatchesAreSkippedForOldClients(t *testing.T) {
	k := newKit(t, legacy)
	id := k.topic("t", 1)
	c := k.dial()
	marker := recordbatch.NewMarkerBatch(recordbatch.Options{
		Producer:      &recordbatch.Producer{ID: 7, BaseSequence: -1},
		Transactional: true,
	}, now(), recordbatch.Marker{Type: recordbatch.ControlCommit})
	mark := func(n int) {
		for range n {
			_, _, err := k.real[0].Append(partition.AppendRequest{
				Records:            append([]byte(nil), marker...),
				Origin:             partition.FromCoordinator,
				RequiredAcks:       1,
				CurrentLeaderEpoch: -1,
			})
			require.NoError(t, err)
		}
	}
	mark(2000) // more than one read takes
	require.Zero(t,
		ask[*kmsg.ProduceResponse](c, produceRequest(-1, "t", id, map[int32][]byte{0: batch(now(), "a", "b")}),
			13).Topics[0].Partitions[0].ErrorCode)
	mark(1)
	for version := range int16(4) {
		req := fetchRequest("t", id, 0)
		req.Topics[0].Partitions[0].PartitionMaxBytes = 100
		p := ask[*kmsg.FetchResponse](c, req, version).Topics[0].Partitions[0]
		require.Zero(t, p.ErrorCode)
		got := messages(t, p.RecordBatches)
		require.Equal(t, []int64{2000, 2001}, got, "version %d", version)
		req = fetchRequest("t", id, 2002)
		req.MaxWaitMillis = 10
		p = ask[*kmsg.FetchResponse](c, req, version).Topics[0].Partitions[0]
		require.Zero(t, p.ErrorCode)
		require.Empty(t, p.RecordBatches)
	}
}

package source

import (
	"hash/crc32"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

func TestTimestampsAreExactAndStoredChecksumsStillMatch(t *testing.T) {
	var u kmsg.FetchResponseTopicPartition
	var want []int64
	for _, o := range []recordbatch.Options{
		{Codec: recordbatch.Gzip}, {}, {Codec: recordbatch.Zstd}, {LogAppendTime: true, AppendTimestamp: 7}, {},
	} {
		o.BaseOffset = cluster.Offset(len(want))
		batch := recordbatch.NewBuilder(o)
		for _, millis := range []int64{
			1700000000123, -1, 1700000000123456, 1 << 57, 1 << 58, 1700000000123456789, -1 << 60, math.MaxInt64,
		} {
			batch.Add(millis, nil, []byte("v"))
			if o.LogAppendTime {
				millis = o.AppendTimestamp
			}
			want = append(want, millis)
		}
		u.RecordBatches = batch.AppendTo(u.RecordBatches)
	}
	for from := range want {
		opts := kgo.ProcessFetchPartitionOpts{Offset: int64(from)}
		read, _ := kgo.ProcessFetchPartition(opts, &u, new(limitedDecompressor), nil)
		require.Len(t, read.Records, len(want)-from)
		for _, r := range read.Records {
			require.Equal(t, want[r.Offset], r.Timestamp.UnixMilli())
			overflowed := time.Unix(0, want[r.Offset]*1e6) // as the client library read it for the first checksums
			require.Equal(t, crc32.Update(uint32(overflowed.UnixMilli()), crc32.IEEETable, r.Value), Checksum(r))
		}
	}
}

package cleaner

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/disk/disktest"
)

// Earlier builds stored compressed batches unchecked. Compaction keeps such a
// batch, ignores its keys, and cleans the records around it.
func TestCompactionGetsPastAnUnreadableBatch(t *testing.T) {
	for name, spoil := range map[string]func(recordbatch.Batch){
		"junk":            func(b recordbatch.Batch) { clear(b.Payload()) },
		"too few records": func(b recordbatch.Batch) { b[26]++; b[60]++ }, // last offset delta and count
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, disktest.NewCrash(1))
			defer b.close(false)
			b.keyed(recordbatch.Options{}, "a", "1", "b", "1")
			b.seal()
			builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 2, Codec: recordbatch.Gzip})
			builder.Add(b.now.UnixMilli(), []byte("b"), []byte("unreadable"))
			bad := builder.Build()
			spoil(bad)
			binary.BigEndian.PutUint32(bad[17:], bad.ComputeCRC())
			_, err := b.log.Append(bad)
			require.NoError(t, err)
			b.keyed(recordbatch.Options{}, "a", "2", "a", "3", "a", "4", "a", "5")
			b.seal()

			require.EqualValues(t, 4, b.compact(limits()).RecordsRemoved)
			batches := b.batches(0)
			require.Equal(t, bad, batches[1])
			require.Equal(t, map[string]string{"a": "5", "b": "1"}, fold(recordsOf(t, slices.Delete(batches, 1, 2))))
			require.Empty(t, b.compact(limits()).Due)
		})
	}
}

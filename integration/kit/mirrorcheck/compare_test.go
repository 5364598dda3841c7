package mirrorcheck

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// logOf has the keys a, b and a, in a batch each.
func logOf(producer int64, leaderEpoch int32) *Log {
	l := &Log{
		Stable:    3,
		End:       3,
		batches:   map[int64]kmsg.RecordBatch{},
		records:   map[int64]*kgo.Record{},
		committed: map[int64]*kgo.Record{},
	}
	for i, key := range []string{"a", "b", "a"} {
		offset := int64(i)
		l.batches[offset] = kmsg.RecordBatch{FirstOffset: offset, ProducerID: producer, PartitionLeaderEpoch: leaderEpoch}
		l.records[offset] = &kgo.Record{Offset: offset, Key: []byte(key), Value: []byte("v"), ProducerID: producer}
		l.committed[offset] = l.records[offset]
	}
	return l
}

func TestCompare(t *testing.T) {
	remove := func(offset int64) func(*Log) {
		return func(l *Log) { delete(l.batches, offset); delete(l.records, offset); delete(l.committed, offset) }
	}
	for name, c := range map[string]struct {
		change                        func(*Log)
		differs, differsWhenCompacted bool
	}{
		"an exact copy":          {func(*Log) {}, false, false},
		"the source's producer":  {func(l *Log) { *l = *logOf(7, 1) }, true, true},
		"another value":          {func(l *Log) { l.records[0].Value = []byte("w") }, true, true},
		"another codec":          {func(l *Log) { b := l.batches[1]; b.Attributes = 1; l.batches[1] = b }, true, false},
		"a commit that aborts":   {func(l *Log) { delete(l.committed, 1) }, true, true},
		"without an older value": {remove(0), true, false},
		"without a last value":   {remove(2), true, true},
	} {
		source, mirror := logOf(7, 0), logOf(7|mirroredBit, 1)
		c.change(mirror)
		require.Equal(t, c.differs, errors.Is(Compare(source, mirror, Options{}), ErrDifferent), name)
		require.Equal(t, c.differsWhenCompacted,
			errors.Is(Compare(source, mirror, Options{Compacted: true}), ErrDifferent), name)
	}
	source, behind := logOf(-1, 0), logOf(-1, 1).Below(2)
	require.Error(t, Compare(source, behind, Options{}))
	require.NoError(t, Compare(source, behind, Options{Lagging: true}))
}

package recordbatch

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLowestTimestampIsFoundAnywhereInABatch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		builder, want := NewBuilder(Options{}), int64(math.MaxInt64)
		spread := []int64{100, 1 << 30}[r.IntN(2)] // large deltas leave the fast path
		for range 1 + r.IntN(20) {
			millis := 1<<40 + r.Int64N(spread)
			want = min(want, millis)
			builder.Add(millis, nil, make([]byte, 40))
		}
		b := builder.Build()
		if codec := Codec(r.IntN(5)); codec != None {
			b = b.AppendCompressed(nil, codec, codec.DefaultLevel())
		}
		found, err := b.ValidateProduced(ValidationRules{})
		require.NoError(t, err)
		require.Equal(t, want, found.MinTimestamp)
		require.Equal(t, want, b.LowestTimestamp())

		b.setCodec(Gzip + b.Compression()%Zstd)
		require.Negative(t, b.LowestTimestamp(), "records that cannot be read may have any time")
		b.SetLogAppendTime(7)
		require.EqualValues(t, 7, b.LowestTimestamp())
	}
}

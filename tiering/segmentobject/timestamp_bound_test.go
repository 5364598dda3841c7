package segmentobject_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/tiering/segmentobject"
)

func TestTheBoundLiesAtOrBelowEveryRecord(t *testing.T) {
	none := recordbatch.Options{}
	unreadable := func(b recordbatch.Batch) { b[22] |= byte(recordbatch.Zstd) }
	for _, c := range []struct {
		name  string
		batch []byte
		want  int64
	}{
		{"in order", batch(10, none, nil, 500, 600), 500},
		{"a millisecond late", batch(10, none, nil, 500, 499), 499},
		{"two late", batch(10, none, nil, 500, 498), 497},
		{"much later", batch(10, none, nil, 500, 372), 245},
		{"at the start of time", batch(10, none, nil, 500, 0), -1},
		{"no timestamp", batch(10, none, nil, 511, -1), -1},
		{"none at first", batch(10, none, nil, -1, 500), -1},
		{"unreadable", batch(10, none, unreadable, 500, 600), -1},
		{"append time", batch(10, recordbatch.Options{LogAppendTime: true, AppendTimestamp: 70}, nil, 1, 2), 70},
		{"a delete horizon", batch(10, recordbatch.Options{DeleteHorizon: 5}, nil, 65, 80), 65},
	} {
		for snapshotBytes := range 65 {
			src := sourceOf(10, 12, c.batch)
			src.TopicName, src.ProducerSnapshot = "t", make([]byte, snapshotBytes)
			o := build(t, src)
			require.Equal(t, c.want, segmentobject.TimestampBound(o.Summary()), c.name)
			x, err := segmentobject.Verify(t.Context(), storeBytes(t, readBody(t, o)), "k.seg", -1)
			require.NoError(t, err, c.name)
			require.Equal(t, o.Summary(), x.Summary(), c.name)
		}
	}
}

func TestEveryKindOfObjectHasItsBound(t *testing.T) {
	src := textSample(3 * chunkBytes).source()
	plain := build(t, src).Summary()
	require.Equal(t, plain.MinTimestamp, segmentobject.TimestampBound(plain))
	src.Rewritten, src.KeyScratch = true, scratch(t)
	require.Equal(t, plain.MinTimestamp, segmentobject.TimestampBound(build(t, src).Summary()))
	require.Equal(t, plain.MinTimestamp, segmentobject.TimestampBound(compress(t, src).Summary()))
}

func TestOlderObjectsHaveNoBound(t *testing.T) {
	for _, name := range []string{"object_v1.seg", "object_v2.seg", "object_v3.seg"} {
		body, err := os.ReadFile("testdata/" + name)
		require.NoError(t, err)
		x, err := open(t, body)
		require.NoError(t, err)
		sum := x.Summary()
		require.Positive(t, sum.MinTimestamp)
		longestName := strings.Repeat("t", 249)
		sum.FooterBytes += int64(len(longestName) - len(x.Footer().TopicName))
		sum.IndexBytes = 64
		require.Equal(t, recordbatch.NoTimestamp, segmentobject.TimestampBound(sum), name)
	}
}

func TestAKnownLowestTimestampGivesTheSameObject(t *testing.T) {
	src := sourceOf(10, 12, batch(10, recordbatch.Options{}, nil, 500, 400))
	decoded := build(t, src).Summary()
	src.LowestTimestamp = new(int64(400))
	require.Equal(t, decoded, build(t, src).Summary())

	src.LowestTimestamp = new(int64(500))
	_, err := segmentobject.Verify(t.Context(), storeBytes(t, readBody(t, build(t, src))), "k.seg", -1)
	require.ErrorIs(t, err, segmentobject.ErrCorrupt)
	require.ErrorContains(t, err, "below the object's bound")
}

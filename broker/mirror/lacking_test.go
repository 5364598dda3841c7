package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestLackingOffsetsLieBeforeAndInsideBatches(t *testing.T) {
	six := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 10})
	for range 6 {
		six.Add(1, nil, []byte("value"))
	}
	whole := recordbatch.Batch(six.Build())
	thinned, err := whole.Suffix(13)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		from    cluster.Offset
		records []byte
		want    []request.OffsetRange
	}{
		"none":                   {12, whole, nil},
		"before a whole batch":   {7, whole, []request.OffsetRange{{From: 7, To: 10}}},
		"a batch's first":        {11, thinned, []request.OffsetRange{{From: 11, To: 13}}},
		"only below the request": {14, thinned, nil},
	} {
		lacking, err := Fetched{From: c.from, Records: c.records}.Lacking()
		require.NoError(t, err)
		require.Equal(t, c.want, lacking, name)
	}
}

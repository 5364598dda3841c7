package fieldtest

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

type inner struct {
	Small int16
	Flag  bool
}

type outer struct {
	Wide    int64
	ID      [2]byte
	List    []inner
	Pointer *string
	Map     map[string]uint32
	Any     any
}

func TestFullSetsEveryFieldToItsOwnValue(t *testing.T) {
	require.Equal(t, outer{
		Wide:    1<<32 + 1,
		ID:      [2]byte{3, 4},
		List:    []inner{{260, true}, {262, true}},
		Pointer: new("text8"),
		Map:     map[string]uint32{"text9": 1<<16 + 10, "text11": 1<<16 + 12},
		Any:     inner{269, true},
	}, Full(outer{Any: inner{}}))
}

func TestSamplesSetEachFieldAlone(t *testing.T) {
	shape := outer{Any: inner{}}
	samples := maps.Collect(Samples(shape))
	require.Len(t, samples, 1+8)
	require.Equal(t, Full(shape), samples["fieldtest.outer with every field; "+Guide])
	require.Equal(t, outer{List: []inner{{Flag: true}, {Flag: true}}, Any: inner{}},
		samples["fieldtest.outer with only List.Flag; "+Guide])
	require.Equal(t, outer{Any: inner{Small: 257}}, samples["fieldtest.outer with only Any.Small; "+Guide])
}

func TestAFieldThatCannotBeSetIsNotSkipped(t *testing.T) {
	require.Panics(t, func() { Full(struct{ hidden int }{hidden: 1}) })
	require.Panics(t, func() { Full(struct{ Ratio float64 }{}) })
	require.Panics(t, func() { Full(outer{}) })
}

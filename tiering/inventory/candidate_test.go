package inventory

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/fieldtest"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// fillRandomly sets every field, so that a new field fails the test until it is packed.
func fillRandomly(v reflect.Value, random *rand.Rand) {
	switch kind := v.Kind(); {
	case v.CanInt():
		v.SetInt(int64(random.Uint64()) >> random.IntN(64))
	case v.CanUint():
		v.SetUint(random.Uint64())
	case kind == reflect.Bool:
		v.SetBool(random.IntN(2) == 0)
	case kind == reflect.String:
		v.SetString(string('a' + random.Int32N(26)))
	case kind == reflect.Array:
		for i := range v.Len() {
			fillRandomly(v.Index(i), random)
		}
	default:
		for _, field := range v.Fields() {
			fillRandomly(field, random)
		}
	}
}

func TestACandidateKeepsEveryField(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var s request.RestoredSegment
		fillRandomly(reflect.ValueOf(&s).Elem(), random)
		require.Equal(t, s, NewCandidate(s, 0).Unpack(), fieldtest.Guide)
		s.Key = manifest.SegmentName{Base: s.Base, ID: s.ID}.Key("folder/")
		c := NewCandidate(s, 0)
		require.Equal(t, s, c.Unpack())
		require.Equal(t, "folder/", c.common.Value().key)
	}
}

func TestACandidateSetHasTheLastSegmentOfEachKey(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var set CandidateSet
		want := map[string]request.RestoredSegment{}
		for step := range int64(20) {
			s := request.RestoredSegment{UploadedMs: step}
			s.ID[0] = byte(random.IntN(2))
			s.Base = cluster.Offset(random.IntN(5))
			s.Key = manifest.SegmentName{Base: s.Base + cluster.Offset(random.IntN(2)), ID: s.ID}.Key("folder/")
			set.put(s, 0)
			want[s.Key] = s
			require.Equal(t, s, set.get(s.Key).Unpack())
		}
		require.ElementsMatch(t, slices.Collect(maps.Values(want)), slices.Collect(set.List().Unpacked))
	}
}

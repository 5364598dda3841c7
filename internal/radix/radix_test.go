package radix

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTreesEqualTheirMaps(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	randomKey := func() string { return strconv.FormatInt(rng.Int64N(60), 3)[1:] } // some are empty, many are prefixes
	trees, models := []Tree[*int]{{}}, []map[string]*int{{}}
	for i := range 100 {
		editor, model := trees[i].Edit(), maps.Clone(models[i])
		for range rng.IntN(8) {
			key := randomKey()
			if rng.IntN(2) == 0 {
				editor.Delete([]byte(key))
				delete(model, key)
			} else {
				value := new(rng.Int())
				require.Equal(t, model[key] != nil, editor.Insert([]byte(key), value))
				model[key] = value
			}
			got, _ := editor.Get([]byte(key))
			require.Equal(t, model[key], got)
		}
		trees = append(trees, editor.Commit())
		models = append(models, model)
	}
	for i, tree := range trees { // later edits have not changed the earlier trees
		model, probe := models[i], randomKey()
		require.Equal(t, len(model), tree.Len())
		got, ok := tree.Get([]byte(probe))
		require.Equal(t, model[probe], got)
		require.Equal(t, model[probe] != nil, ok)

		var wantFrom, wantPrefixed, from, prefixed []*int
		for _, key := range slices.Sorted(maps.Keys(model)) {
			if key >= probe {
				wantFrom = append(wantFrom, model[key])
			}
			if strings.HasPrefix(key, probe) {
				wantPrefixed = append(wantPrefixed, model[key])
			}
		}
		for _, value := range tree.From([]byte(probe)) {
			from = append(from, value)
		}
		require.True(t, tree.WalkPrefix([]byte(probe), func(value *int) bool {
			prefixed = append(prefixed, value)
			return true
		}))
		require.Equal(t, wantFrom, from)
		require.Equal(t, wantPrefixed, prefixed)
		require.Equal(t, len(model) == 0, tree.WalkPrefix(nil, func(*int) bool { return false }))
	}
}

func TestAnEmptiedTreeIsTheZeroValue(t *testing.T) {
	editor := Tree[*int]{}.Edit()
	editor.Insert([]byte("key"), new(1))
	editor = editor.Commit().Edit()
	editor.Delete([]byte("key"))
	require.True(t, editor.Commit() == Tree[*int]{})
}

// Every request looks up its topics and its ACLs.
func TestLookupsDoNotAllocate(t *testing.T) {
	editor := Tree[*int]{}.Edit()
	editor.Insert([]byte("orders"), new(1))
	tree, name, sum := editor.Commit(), strings.ToLower("ORDERS"), 0
	require.Zero(t, testing.AllocsPerRun(10, func() {
		value, _ := tree.Get([]byte(name))
		sum += *value
		tree.WalkPrefix([]byte(name), func(value *int) bool {
			sum += *value
			return true
		})
	}))
}

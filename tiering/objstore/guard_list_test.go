package objstore_test

import (
	"context"
	"fmt"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// repeatingStore lists the same 2,000 keys, whichever key it is asked to start after.
type repeatingStore struct{ objstore.Store }

func (repeatingStore) List(context.Context, string, string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		for i := range 2000 {
			if !yield(objstore.Info{Key: fmt.Sprintf("%04d", i)}, nil) {
				return
			}
		}
	}
}

func TestAListingThatDoesNotAdvanceEnds(t *testing.T) {
	g := objstore.NewGuard(repeatingStore{mem.New()}, objstore.GuardConfig{})
	defer g.Close()
	var last error
	for _, last = range g.List(t.Context(), "", "") {
	}
	require.ErrorContains(t, last, "would never end")
}

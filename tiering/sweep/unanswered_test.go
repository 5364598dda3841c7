package sweep_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

func TestManifestWithoutAnAnswerIsNotPutAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		faulty := faultstore.New(w.store.Store, 1)
		failed := faulty.Add(faultstore.Rule{
			Verb:        objstore.VerbPut,
			Key:         "*/*/*/0/manifest-*",
			From:        1,
			Count:       1,
			Class:       objstore.ErrStalled,
			AfterEffect: true,
		})
		puts := map[string]int{}
		w.store.Store, w.store.fail = faulty, func(verb objstore.Verb, key string) error {
			if verb == objstore.VerbPut && strings.Contains(key, "manifest-") {
				puts[key]++
			}
			return nil
		}
		w.start()
		for range 2 {
			w.replicas[0].AddSegment(3, 100)
			w.pass(20 * time.Second)
		}
		require.Equal(t, 1, failed())
		for key, n := range puts {
			require.Equal(t, 1, n, key)
		}
		w.requireInStep()
	})
}

package registrycoord

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/metadata/image"
	"strandline/schema/format"
	"strandline/schema/registry"
)

func TestCostlyQueriesHoldUpOnlyEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Registry{cfg: Config{Image: image.Empty}, state: registry.New(), queues: newQueryQueues()}
		check := func(text string, then func()) error {
			return r.runQuery(t.Context(), func(s *registry.State) error {
				_, err := s.CheckCompatibility("a", 0, registry.Schema{Type: format.JSON, Text: text}, false)
				if err == nil {
					then()
				}
				return err
			})
		}
		costly := `{"` + strings.Repeat("a", 4000) + `":[0` + strings.Repeat(",0", 1000) + `]}`
		release, done := make(chan struct{}), make(chan error)
		go func() { done <- check(costly, func() { <-release }) }()
		synctest.Wait()

		require.NoError(t,
			r.apply(readResponse{To: replayPosition{Next: 1}, Records: []record{{Value: []byte(`{"kind":"settings"}`)}}}))
		require.NoError(t, check(`{}`, func() {}))
		require.ErrorContains(t, check(costly, func() {}), "earlier requests take too long")
		close(release)
		require.NoError(t, <-done)

		require.ErrorIs(t, r.runQuery(t.Context(), func(s *registry.State) (err error) {
			for err == nil {
				_, err = s.Parse(registry.Schema{Type: format.JSON, Text: costly})
			}
			return nil
		}), errTooManySteps, "an answer from a spent budget may be incomplete")
	})
}

package move

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

func TestDamageOnlyWarnsIfTheObjectIsNotNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		truncated, expired, repairLost, newerThanRepair, fails bool
	}{
		"repaired":                {},
		"without a footer":        {truncated: true},
		"repaired and expired":    {expired: true},
		"the repair is lost":      {repairLost: true, fails: true},
		"newer than the manifest": {newerThanRepair: true, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			bad := f.segments[0]
			f.segments[0] = f.upload(t, bad.Base, time.UnixMilli(2))
			f.segments[0].Generation = 1
			f.swaps = 1
			first := 0
			switch {
			case c.truncated:
				_, err := f.from.Put(t.Context(), bad.Key, strings.NewReader(strings.Repeat("x", 100)), objstore.PutOptions{})
				require.NoError(t, err)
			case c.expired:
				first = 1
			case c.repairLost:
				require.NoError(t, f.from.Delete(t.Context(), f.segments[0].Key))
			case c.newerThanRepair:
				bad = f.upload(t, bad.Base, time.UnixMilli(3))
			}
			damage(t, f.from, bad.Key)
			f.writeManifest(t, first)
			report, err := f.move(t.Context())
			if c.fails {
				require.ErrorIs(t, err, ErrDamaged)
				return
			}
			require.NoError(t, err)
			require.Equal(t, []string{bad.Key}, report.Skipped)
			f.requireCopy(t, 3-first)
		})
	}
}

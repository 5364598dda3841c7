package flush

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFlushCannotBeginIfTheStoreIsAhead(t *testing.T) {
	no, caughtUp := errors.New("no"), 0
	begin := func(ahead error) error {
		f := &Flusher{cfg: Config{
			StoreAhead: func() error { return ahead },
			CatchUp:    func(context.Context) error { caughtUp++; return nil },
		}}
		return f.prepareFlush(t.Context())
	}
	require.ErrorIs(t, begin(no), no)
	require.NoError(t, begin(nil))
	require.Equal(t, 1, caughtUp)
}

func TestAFlusherNeedsItsParts(t *testing.T) {
	require.PanicsWithValue(t, "flush: Config needs Archiver, Sweeper and Backup", func() { New(Config{}) })
}

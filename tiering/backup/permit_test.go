package backup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/expiry/expirytest"
	"strandline/internal/hold"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/location"
)

// permits is a Gate and a Guard with fixed answers.
type permits struct {
	inUse, off             bool
	upload, sweep, problem error
}

func (p permits) InUse() bool                        { return p.inUse }
func (p permits) TierIsOff() bool                    { return p.off }
func (p permits) MayUpload() *hold.Hold              { return location.HoldOf(p.upload) }
func (p permits) ConfirmSweep(context.Context) error { return p.sweep }
func (p permits) Problem() error                     { return p.problem }

func (p permits) keeper(img *image.Image, url string) *Writer {
	return NewWriter(Config{
		Expiry:       expirytest.Clock(time.Now),
		MaySupersede: supersedeAny,
		Gate:         p,
		Guard:        p,
		Image:        func() *image.Image { return img },
		Broker:       config.Broker{Static: map[string]string{"remote.store.url": url}},
	})
}

func TestABackupIsWantedInAStoreThatIsUsedOrNamed(t *testing.T) {
	require.False(t, permits{}.keeper(nil, "").StoreInUse())
	require.True(t, permits{inUse: true}.keeper(nil, "").StoreInUse())
	require.True(t, permits{}.keeper(nil, "s3://b").StoreInUse())
	require.False(t, permits{off: true}.keeper(nil, "s3://b").StoreInUse())
}

func TestOnlyAClustersBrokerAsksTheGate(t *testing.T) {
	no, ctx := errors.New("no"), t.Context()
	lone, clustered := image.Empty(), images.With(t, command.NodeRegistered{Node: request.Node{ID: 1}})
	confirm := func(p permits, img *image.Image) error { return p.keeper(img, "").confirmMayWrite(ctx) }
	require.NoError(t, confirm(permits{upload: no, sweep: no}, lone))
	require.ErrorIs(t, confirm(permits{problem: no}, lone), no)
	require.NoError(t, confirm(permits{}, clustered))
	for _, p := range []permits{{problem: no}, {upload: no}, {sweep: no}} {
		require.ErrorIs(t, confirm(p, clustered), no)
	}
}

func supersedeAny(*Snapshot) *hold.Hold { return nil }

func TestAWriterNeedsItsGuard(t *testing.T) {
	require.PanicsWithValue(t, "backup: Config needs MaySupersede", func() { NewWriter(Config{}) })
	require.PanicsWithValue(t, "backup: Config needs Expiry", func() { NewWriter(Config{MaySupersede: supersedeAny}) })
}

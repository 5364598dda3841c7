package tier

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/tiering/recovery"
)

func TestAClosedConnectionNamesTheCommandThatContinues(t *testing.T) {
	r := recovery.Request{Names: []string{"orders"}, Execute: true}
	require.ErrorContains(t, brokenOff(&client.Flags{}, r, &kgo.ErrFirstReadEOF{}), "tier recover --topic orders --execute")
	require.Equal(t, io.ErrClosedPipe, brokenOff(&client.Flags{}, r, io.ErrClosedPipe))
	require.NoError(t, brokenOff(&client.Flags{}, r, nil))
}

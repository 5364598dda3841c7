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
	require.ErrorContains(t, explainLostConnection(&client.Flags{}, r, &kgo.ErrFirstReadEOF{}),
		"tier recover --topic orders --execute")
	require.Equal(t, io.ErrClosedPipe, explainLostConnection(&client.Flags{}, r, io.ErrClosedPipe))
	require.NoError(t, explainLostConnection(&client.Flags{}, r, nil))
}

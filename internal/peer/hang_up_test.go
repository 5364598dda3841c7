package peer

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAWrongPasswordIsNoHangUp(t *testing.T) {
	require.True(t, IsHangUp(failedLogin{io.EOF}))
	require.False(t, IsHangUp(failedLogin{errors.New("wrong password")}))
	require.False(t, IsHangUp(nil))
}

package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnIdleIDExpiresExactlyAtItsTimeout(t *testing.T) {
	m := Metadata{UpdateMs: 1000}
	require.False(t, m.Expired(time.UnixMilli(1999), time.Second))
	require.True(t, m.Expired(time.UnixMilli(2000), time.Second))
}

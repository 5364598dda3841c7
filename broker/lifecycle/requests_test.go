package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/wire"
)

func TestOnlyQuestionsForLeadersAwaitAFailover(t *testing.T) {
	var q wire.Request
	for q.Key = range int16(100) {
		require.Equal(t, q.Key == 3 || q.Key == 10, IsLeaderLookup(&q), "API key %d", q.Key)
	}
}

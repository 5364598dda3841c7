package node

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/peer"
)

func TestAMemberDoesNotBlameItsSettingsForATimeout(t *testing.T) {
	timeout := probeTimeoutError{peer.ErrNoGreeting}
	for _, c := range []struct {
		clusterID string
		err       error
		blames    bool
	}{
		{"joined", timeout, false},
		{"joined", syscall.ECONNREFUSED, true},
		{"", timeout, true},
	} {
		round := probeRound{self: nodeInfo{ClusterID: c.clusterID}, results: []probeResult{{err: c.err}}}
		require.Equal(t, c.blames, strings.Contains(round.describeProblems(), "controller.quorum.voters"), c)
	}
}

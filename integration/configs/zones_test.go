package configs

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

var zoneRows = map[string]func(*testing.T){
	"client.zone.networks":  steersToTheFollower("client.zone.networks=far=127.0.0.0/8"),
	"client.zone.listeners": steersToTheFollower("client.zone.listeners=far=PLAINTEXT"),
}

// steersToTheFollower checks that a setting puts this machine's clients into the follower's
// zone, and that the command line still shows the true leader.
func steersToTheFollower(setting string) func(*testing.T) {
	return func(t *testing.T) {
		leader, _ := following(t, setting, "remote.store.url=file://"+t.TempDir())
		n := &running{Server: leader, t: t}
		n.mustAlter(ofTopic, "t", "write.path=bucket")
		kit.Eventually(t, waitTimeout, "Metadata names the follower", func() bool {
			return kit.PartitionsOf(ask[*kmsg.MetadataResponse](n, &kmsg.MetadataRequest{Version: 12}), "t")[0].Leader == 2
		})
		file := filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t, os.WriteFile(file, []byte("client.id=mine\n"), 0o600))
		run := func(args ...string) string {
			stdout, stderr, code := leader.CLI("", append(args, "--command-config", file)...)
			require.Zero(t, code, fmt.Sprint(args, stderr))
			return stdout
		}
		require.Contains(t, kit.JSONFields(run("topic", "describe", "t", "-o", "json"), "leader"), "1")
		require.Equal(t, "first\n", run("consume", "t", "--exit-at-end"))
	}
}

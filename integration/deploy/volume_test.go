//go:build deploy

package deploy

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// lateDisk runs the install script's wait on a clock of its own. The disk appears after a week.
const lateDisk = `
sleep() { SECONDS=$((SECONDS + 3600)); }
test() { ((SECONDS > 7 * 86400)); }
await_device 2>&1
`

// A first apply can stop at a quota, after some instances have started and before any volume is attached.
func TestInstallWaitsForALateVolumeOnAWS(t *testing.T) {
	t.Parallel()
	functions, found := strings.CutSuffix(repoText(t, "terraform/modules/machines/install.sh"), "main </dev/null\n")
	require.True(t, found)
	await := func(device string) (string, error) {
		return tfCapture(exec.Command("env", "data_device="+device, "bash", "-c", functions+lateDisk))
	}

	volume := regexp.MustCompile(`data_device = "([^$]+)\$`).FindStringSubmatch(
		repoText(t, "terraform/modules/aws/main.tf"))
	require.NotNil(t, volume)
	out, err := await(volume[1] + "vol0123")
	require.NoError(t, err, out)
	require.Greater(t, strings.Count(out, "correct that and apply again"), 1, "the reason is repeated")

	out, err = await(machineDevice)
	require.Error(t, err)
	require.Contains(t, out, "did not appear")
}

package disks

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// killedWithReserve runs a broker until it has records in the topic t and the named file of its reserve.
func killedWithReserve(t *testing.T, set map[string]string, reserve string) *broker {
	set["disk.reserved.bytes"] = "1000000"
	b := start(t, t.TempDir(), set)
	b.create("t", 1, nil)
	b.mustWrite("t", 0, 5, 1500)
	kit.Eventually(t, time.Minute, "the reserve is made", func() bool {
		_, err := os.Stat(reserve)
		return err == nil
	})
	b.Kill()
	return b
}

func TestStartWithoutInodes(t *testing.T) {
	t.Parallel()
	fs := smallVolume(t, "24m")
	b := killedWithReserve(t, on(fs, nil), fs+"/metadata/ballast.31")
	takeAllInodes(t, fs)
	b.MustStart()
	b.connect()
	b.readBack("t", 0, 0)
	b.Kill()

	require.NoError(t, os.RemoveAll(fs+"/metadata/ballast"))
	others := takeAllInodes(t, fs)
	b.Spawn()
	require.Positive(t, b.Wait(time.Minute), "without a reserve, the start fails")
	require.Contains(t, b.Log(), "grow it or remove other files")

	require.NoError(t, os.RemoveAll(others))
	b.MustStart()
	b.connect()
	b.readBack("t", 0, 0)
	require.Zero(t, b.Stop())
}

func TestStartWithoutInodesInALogDirectory(t *testing.T) {
	t.Parallel()
	fs := smallVolume(t, "24m")
	b := killedWithReserve(t, map[string]string{"log.dirs": fs + "/logs"}, fs+"/logs/ballast.3")
	takeAllInodes(t, fs)
	b.MustStart()
	b.connect()
	b.readBack("t", 0, 0)
	require.Zero(t, b.Stop())
}

func TestStartOnAFullLogDirectory(t *testing.T) {
	t.Parallel()
	fs := smallVolume(t, "24m")
	ballast := fs + "/logs/ballast"
	b := killedWithReserve(t, map[string]string{"log.dirs": fs + "/logs"}, ballast)
	require.NoError(t, os.Remove(ballast))
	require.NoError(t, os.WriteFile(ballast+".aside", make([]byte, mib), 0o600))
	kit.FillUp(t, fs)
	b.MustStart() // although the log finds no room for its recovery
	require.Contains(t, b.Log(), "free some room")
	b.Kill()

	require.NoError(t, os.Rename(ballast+".aside", ballast))
	b.MustStart()
	b.connect()
	b.readBack("t", 0, 0)
	require.Zero(t, b.Stop())
}

// A pipe in place of a file blocks the start as a hanging disk does.
func TestSignalEndsABlockedStart(t *testing.T) {
	t.Parallel()
	pipe := t.TempDir() + "/key.pem"
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	s := kit.New(t, t.TempDir(), map[string]string{
		"listeners":             "SSL://127.0.0.1:0",
		"ssl.keystore.type":     "PEM",
		"ssl.keystore.location": pipe,
	})
	s.Spawn()
	kit.Eventually(t, time.Minute, "the server reads the pipe", func() bool {
		writer, err := os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err == nil {
			t.Cleanup(func() { _ = writer.Close() })
		}
		return err == nil
	})
	s.Signal(syscall.SIGTERM)
	require.Zero(t, s.Wait(time.Minute))
	require.Contains(t, s.Log(), "a step of the start has not ended")
}

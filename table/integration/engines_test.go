package integration

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// engineProcess runs testdata/engines.py. Its start costs two seconds of processor time,
// so all sites with the same environment share one.
type engineProcess struct {
	in  io.Writer
	out *bufio.Reader
}

var (
	enginesMu    sync.Mutex // held for a whole command
	enginesByEnv = map[string]*engineProcess{}
)

func startEngines(t testing.TB, env []string) *engineProcess {
	cmd := exec.Command(kit.TableReaders(t), "testdata/engines.py")
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, kit.StartChild(cmd))
	kit.Lasting(t).Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return &engineProcess{in: in, out: bufio.NewReader(out)}
}

// engines runs a command of testdata/engines.py, and decodes its result unless into is nil.
func (s *site) engines(into any, args ...string) {
	s.t.Helper()
	enginesMu.Lock()
	defer enginesMu.Unlock()
	env := strings.Join(s.env, " ")
	if enginesByEnv[env] == nil {
		enginesByEnv[env] = startEngines(s.t, s.env)
	}
	process := enginesByEnv[env]
	require.NoError(s.t, json.NewEncoder(process.in).Encode(args))
	line, err := process.out.ReadBytes('\n')
	require.NoError(s.t, err, "the engines have ended")
	var answer struct {
		Result json.RawMessage
		Error  string
	}
	require.NoError(s.t, json.Unmarshal(line, &answer), "%s", line)
	require.Empty(s.t, answer.Error)
	if into != nil {
		decoder := json.NewDecoder(bytes.NewReader(answer.Result))
		decoder.UseNumber()
		require.NoError(s.t, decoder.Decode(into), "%s", answer.Result)
	}
}

package process

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// The shell's environment names the near cluster. No command that is given another
// cluster may reach it.
func TestCommandsReachTheGivenCluster(t *testing.T) {
	near := shell{kit.Start(t, map[string]string{"remote.store.url": "mem:"}), t}
	farStore := "file://" + t.TempDir()
	far := shell{kit.Start(t, map[string]string{"remote.store.url": farStore}), t}
	near.does("", "topic", "create", "orders")
	far.does("x\n", "produce", "orders")

	status := near.does("", "tier", "status", "-b", far.Addr)
	require.Contains(t, status, farStore)
	require.Regexp(t, `after \S+ [MG]iB more or in 5\d min`, status)
	require.Regexp(t, `seals: after \S+ [MG]iB more or in 5\d min`, far.does("", "topic", "describe", "orders"))
	require.Contains(t, near.does("", "tier", "status", "--admin", far.Admin), farStore)
	near.fails(1, "", []string{"tier", "status", "-b", far.Addr, "--admin", near.Admin}, near.Ready.ClusterID,
		far.Ready.ClusterID)
	near.fails(1, "", []string{"topic", "delete", "orders", "--admin", far.Admin}, near.Ready.ClusterID,
		far.Ready.ClusterID)
	near.fails(1, "", []string{"topic", "delete", "orders", "--admin", "http://" + kit.FreeAddr(t)},
		"no admin listener answers")
	near.fails(1, "", []string{"cluster", "forget", "7", "--admin", far.Admin}, near.Ready.ClusterID, far.Ready.ClusterID)

	file := filepath.Join(t.TempDir(), "far.properties")
	require.NoError(t, os.WriteFile(file, []byte("bootstrap.servers="+kit.FreeAddr(t)+","+far.Addr), 0o600))
	near.does("", "topic", "delete", "orders", "--command-config", file)
	require.Empty(t, far.does("", "topic", "list", "--names"))

	// A broker behind a tunnel advertises an address that is another broker's here.
	tunnel := kit.FreeAddr(t)
	kit.Start(t, map[string]string{
		"listeners":            "PLAINTEXT://" + tunnel,
		"advertised.listeners": "PLAINTEXT://" + near.Addr,
	})
	near.fails(1, "", []string{"topic", "delete", "orders", "-b", tunnel}, "advertised.listeners", near.Ready.ClusterID)
	require.Equal(t, "orders\n", near.does("", "topic", "list", "--names"))

	bare := shell{kit.Start(t, map[string]string{"admin.listeners": ""}), t}
	bare.does("", "tier", "ls")
	bare.does("", "topic", "create", "t")
	require.Regexp(t, `\nt +1 +0 B +0 B +- +- +0 B\n`, bare.does("", "topic", "list", "--long"))

	t.Setenv("STRANDLINE_ADMIN", far.Admin)
	near.fails(1, "", []string{"tier", "ls"}, far.Admin, "same cluster")
	near.does("", "tier", "ls", "--admin", near.Admin)
}

// running is a command whose standard input stays open.
type running struct {
	*exec.Cmd
	stdin  io.Writer
	stdout io.Reader
	stderr strings.Builder
}

// begins starts a command with a short --timeout. A command that ignores it is
// killed before the client library's own limits would end it. Commands on a healthy
// broker have the same --timeout, so it must outlast a stall of a busy machine.
func (s shell) begins(args ...string) *running {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	s.t.Cleanup(cancel)
	r := &running{Cmd: exec.CommandContext(ctx, kit.Binary(s.t), append(args, "-b", s.Addr, "--timeout", "8s")...)}
	var err error
	r.Stderr = &r.stderr
	r.stdin, err = r.StdinPipe()
	require.NoError(s.t, err)
	r.stdout, err = r.StdoutPipe()
	require.NoError(s.t, err)
	require.NoError(s.t, kit.StartChild(r.Cmd))
	return r
}

func (r *running) sends(t *testing.T, line string, readers ...*running) {
	t.Helper()
	_, err := io.WriteString(r.stdin, line)
	require.NoError(t, err)
	for _, reader := range readers {
		got := make([]byte, len(line))
		_, err = io.ReadFull(reader.stdout, got)
		require.NoError(t, err, reader.Args)
		require.Equal(t, line, string(got))
	}
}

// One broker stays healthy, one is killed and one hangs. Each has a producer and two
// consumers.
func TestTimeoutHolds(t *testing.T) {
	start := func() (shell, []*running) {
		s := shell{
			kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}), t,
		}
		s.does("", "topic", "create", "t")
		s.does("", "group", "reset-offsets", "g", "--topic", "t", "--to", "beginning", "--execute")
		all := []*running{s.begins("produce", "t"), s.begins("consume", "t"), s.begins("consume", "t", "--group", "g")}
		all[0].sends(t, "first\n", all[1:]...)
		return s, all
	}
	_, idle := start()
	var failing []*running
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		s, all := start()
		defer s.Kill()
		failing = append(failing, all...)
		// Kill and Freeze wait for the signal's effect, so that the broker answers no further request.
		if signal == syscall.SIGKILL {
			s.Kill()
		} else {
			s.Freeze()
			for _, line := range []string{"produce t", "consume t", "topic list", "group describe g", "tier status"} {
				failing = append(failing, s.begins(strings.Fields(line)...))
			}
		}
		all[0].sends(t, "second\n")
	}
	for _, r := range failing {
		_ = r.Wait()
		require.Equal(t, 1, r.ProcessState.ExitCode(), "%v: %s", r.Args, &r.stderr)
		require.Regexp(t, `(?s)waiting .*127\.0\.0\.1.*REQUEST_TIMED_OUT.*--timeout`, r.stderr.String(), r.Args)
	}

	// These commands have now been idle for longer than their --timeout.
	idle[0].sends(t, "second\n", idle[1:]...)
	for i, r := range idle {
		require.NoError(t, r.Process.Signal(syscall.SIGINT))
		_ = r.Wait()
		require.Equal(t, []int{1, 0, 0}[i], r.ProcessState.ExitCode(), "%v: %s", r.Args, &r.stderr)
	}
}

//go:build deploy

package deploy

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

const boxTimeout = 3 * time.Minute

// boxShell runs a script that must succeed, and returns its output.
func boxShell(t testing.TB, dir, script string, args ...string) string {
	t.Helper()
	cmd := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	// The variables of the make that runs the tests must not reach the make under test.
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s %q\n%s", script, args, out)
	return strings.TrimSpace(string(out))
}

// boxNetwork is a private network with a name server. The test must be kit.Isolated.
type boxNetwork struct {
	t          *testing.T
	hosts      *kit.Namespaces
	count      int32
	search     string
	names      sync.Map // full name with its last dot, to address
	adminHosts sync.Map // name of an SRV record, to the full names that serve port 9644
	serving    sync.Once
}

func newBoxNetwork(t *testing.T, search string) *boxNetwork {
	return &boxNetwork{t: t, hosts: kit.NewNamespaces(t), search: search}
}

func (n *boxNetwork) serveNames(host string) {
	conn, err := net.ListenPacket("udp", host+":53")
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = conn.Close() })
	go func() {
		for buffer := make([]byte, 1500); ; {
			size, from, err := conn.ReadFrom(buffer)
			var m dnsmessage.Message
			if err != nil || m.Unpack(buffer[:size]) != nil {
				return
			}
			q := m.Questions[0]
			m.Response, m.Authoritative, m.Additionals = true, true, nil
			if hosts, ok := n.adminHosts.Load(q.Name.String()); ok {
				for _, host := range hosts.([]string) {
					m.Answers = append(m.Answers, dnsmessage.Resource{
						Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
						Body:   &dnsmessage.SRVResource{Port: 9644, Target: dnsmessage.MustNewName(host)},
					})
				}
			} else if address, ok := n.names.Load(q.Name.String()); !ok {
				m.RCode = dnsmessage.RCodeNameError
			} else if q.Type == dnsmessage.TypeA {
				m.Answers = []dnsmessage.Resource{{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body:   &dnsmessage.AResource{A: netip.MustParseAddr(address.(string)).As4()},
				}}
			}
			answer, _ := m.Pack()
			_, _ = conn.WriteTo(answer, from)
		}
	}()
}

// box stands in for a container: an image's files as its root, an address of its own,
// and each command as process 1. It has no /proc, /dev or /etc/hosts.
type box struct {
	imageConfig
	t       *testing.T
	address string
	site    kit.Site
}

// add makes a box. An image without a root uses this machine's files.
func (n *boxNetwork) add(image imageConfig) *box {
	n.count++
	b := &box{imageConfig: image, t: n.t, site: n.hosts.Site(n.count)}
	b.address, b.Env = b.site.Admin, append(slices.Clone(image.Env), "AWS_EC2_METADATA_DISABLED=true")
	n.serving.Do(func() { n.serveNames(b.site.Outside) })
	if image.Root != "" {
		b.Root = filepath.Join(n.t.TempDir(), "root")
		// Only volumes are writable.
		boxShell(n.t, "", `cp -al "$1" "$2"; chown 0:0 "$2/tmp"; chmod 755 "$2/tmp"`, image.Root, b.Root)
		b.write("/etc/resolv.conf", fmt.Sprintf("nameserver %s\nsearch %s\noptions ndots:5\n", b.site.Outside, n.search))
	}
	return b
}

func (b *box) write(name, text string) {
	boxShell(b.t, "", `umask 022; mkdir -p "${1%/*}"; rm -f "$1"; printf %s "$2" >"$1"`, b.Root+name, text)
}

// mount moves a volume into the box, and returns its new place.
func (b *box) mount(volume, at string) string {
	require.NoError(b.t, os.RemoveAll(b.Root+at))
	require.NoError(b.t, os.Rename(volume, b.Root+at))
	return b.Root + at
}

func (b *box) command(line ...string) *exec.Cmd {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env, cmd.Dir = b.Env, cmp.Or(b.WorkDir, "/")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot:     b.Root,
		Credential: &b.User,
		Cloneflags: syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	return cmd
}

func (b *box) start(cmd *exec.Cmd) *boxProcess {
	return startBoxProcess(b.t, strings.TrimPrefix(b.site.Wrapper[1], "--net="), cmd)
}

// run returns a command's output, and whether it succeeded.
func (b *box) run(stdin string, line ...string) (string, bool) {
	cmd := b.command(line...)
	cmd.Stdin = strings.NewReader(stdin)
	p := b.start(cmd)
	ok := p.wait() == 0
	return p.output(), ok
}

// cli runs a client command that must succeed.
func (b *box) cli(stdin, args string) string {
	b.t.Helper()
	out, ok := b.run(stdin, slices.Concat(b.Entrypoint, strings.Fields(args))...)
	require.True(b.t, ok, "%s: %.2000s", args, out)
	return out
}

func (b *box) healthy() bool {
	_, ok := b.run("", b.Health...)
	return ok
}

// boxProcess is a process that ends with its test.
type boxProcess struct {
	t     *testing.T
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// startBoxProcess starts a command in a network namespace, or in the test's for "".
func startBoxProcess(t *testing.T, namespace string, cmd *exec.Cmd) *boxProcess {
	log, err := os.CreateTemp(t.TempDir(), "log")
	require.NoError(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL})
	p := &boxProcess{t: t, cmd: cmd, log: log.Name(), ended: make(chan struct{})}
	started := make(chan error)
	go func() {
		defer close(p.ended)
		runtime.LockOSThread() // the thread ends with this goroutine
		err := boxEnter(namespace)
		if err == nil {
			err = cmd.Start()
		}
		started <- err
		if err == nil {
			_ = cmd.Wait()
		}
	}()
	require.NoError(t, <-started, "%v", cmd.Args)
	t.Cleanup(func() {
		out := p.output()
		if t.Failed() && (p.running() || slices.Contains(cmd.Args, "server")) {
			t.Logf("%.200s:\n%s", cmd, out[max(0, len(out)-3000):])
		}
		_ = cmd.Process.Kill()
		<-p.ended
	})
	return p
}

// The first thread must stay in the test's network, because /proc/PID/ns/net shows its
// namespace. Locking it here keeps other goroutines off it.
func init() { runtime.LockOSThread() }

func boxEnter(namespace string) error {
	if namespace == "" {
		return nil
	}
	f, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Setns(int(f.Fd()), unix.CLONE_NEWNET)
}

func (p *boxProcess) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

func (p *boxProcess) output() string {
	out, _ := os.ReadFile(p.log)
	return string(out)
}

func (p *boxProcess) wait() int {
	select {
	case <-p.ended:
	case <-time.After(boxTimeout):
		p.t.Fatalf("%v still runs", p.cmd.Args)
	}
	return p.cmd.ProcessState.ExitCode()
}

// stop requires an orderly end of a broker that has had no trouble.
func (p *boxProcess) stop() {
	require.NoError(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	require.Zero(p.t, p.wait())
	require.NotRegexp(p.t, "level=ERROR|has no effect", p.output())
}

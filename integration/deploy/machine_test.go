//go:build deploy

package deploy

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// machineSetup builds a root in $1 from writable overlays of this system's programs
// and of the tools in $2. Its /dev has no disk, and its /run no socket. The AWS CLI's Python may be installed
// anywhere, and behind links.
const machineSetup = `
mount -t tmpfs -o mode=755 none "$1"
cd "$1"
mkdir -p dev/disk/by-id proc run tmp var/lib root
python=$(readlink -f "$2/aws-cli/bin/python" || true)
for d in /usr /etc /bin /sbin /lib /lib64 "$2"; do
  if [ -L "$d" ]; then cp -P "$d" .; elif [ -d "$d" ]; then
    mkdir -p ".$d" ".upper$d" ".work$d"
    mount -t overlay -o "lowerdir=$d,upperdir=.upper$d,workdir=.work$d" none ".$d"
  fi
done
if [ -x "$python" ] && ! chroot . test -x "$2/aws-cli/bin/python"; then
  mkdir -p ".${python%/bin/*}"
  mount --bind -o ro "${python%/bin/*}" ".${python%/bin/*}"
  ln -sf "$python" ".$2/aws-cli/bin/${python##*/}"
fi
cp -a /dev/null /dev/zero /dev/urandom dev
mount -t proc -o ro none proc
rm -rf etc/strandline etc/systemd/system/* etc/fstab etc/hosts etc/resolv.conf usr/bin/strandline usr/bin/aws
echo ready
exec sleep infinity`

// machineAWS returns the AWS CLI of tools.sh, or skips. One from the PATH may need files
// that a private root lacks.
func machineAWS(t *testing.T) string {
	t.Helper()
	path := filepath.Join(toolsDir(t), "aws-cli", "bin", "aws")
	if _, err := os.Stat(path); err != nil {
		kit.MissingFrom(t, "aws", "tools-deploy")
	}
	return path
}

// machine is a private root in which an install script runs unchanged. systemd does
// not run there: systemctl only edits files, and start does what the unit says.
type machine struct {
	t      *testing.T
	enter  []string
	env    []string
	broker *exec.Cmd
}

// machineNew needs an Isolated test. network is the Wrapper of a kit.Site, or nil.
func machineNew(t *testing.T, network []string) *machine {
	t.Helper()
	root := t.TempDir()
	holder := exec.Command("sh", "-ec", machineSetup, "sh", root, toolsDir(t))
	holder.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	holder.Stderr = t.Output()
	out, err := holder.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, kit.StartChild(holder))
	t.Cleanup(func() {
		_ = holder.Process.Kill()
		_ = holder.Wait()
	})
	require.True(t, bufio.NewScanner(out).Scan(), "the private root was not built")
	return &machine{
		t: t,
		enter: slices.Concat(network, []string{
			"nsenter", fmt.Sprintf("--mount=/proc/%d/ns/mnt", holder.Process.Pid), "chroot", root,
		}),
		env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "SYSTEMD_OFFLINE=1", "AWS_EC2_METADATA_DISABLED=true"},
	}
}

func (m *machine) command(stdin string, args ...string) *exec.Cmd {
	cmd := exec.Command(m.enter[0], slices.Concat(m.enter[1:], args)...)
	cmd.Env, cmd.Stdin = m.env, strings.NewReader(stdin)
	return cmd
}

func (m *machine) run(stdin string, args ...string) string {
	m.t.Helper()
	out, err := tfCapture(m.command(stdin, args...))
	require.NoError(m.t, err, "%v: %s", args, out[max(0, len(out)-4000):])
	return out
}

func (m *machine) sh(script string, args ...string) string {
	m.t.Helper()
	return m.run("", append([]string{"sh", "-ec", script, "sh"}, args...)...)
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	m.sh(`mkdir -p "${1%/*}"; printf %s "$2" >"$1"`, name, text)
}

func (m *machine) cli(stdin string, args ...string) string {
	m.t.Helper()
	return m.run(stdin, append([]string{"timeout", "120", "strandline"}, args...)...)
}

// attach shows a disk under a name, as udev would.
func (m *machine) attach(disk, name string) {
	m.t.Helper()
	numbers, err := os.ReadFile("/sys/block/" + filepath.Base(disk) + "/dev")
	require.NoError(m.t, err)
	major, minor, _ := strings.Cut(strings.TrimSpace(string(numbers)), ":")
	m.sh(`mknod /dev/nvme1n1 b "$1" "$2"; ln -s ../../nvme1n1 "$3"`, major, minor, name)
}

// boot runs an install script, attaches the disk once the script waits for it, and
// starts the broker.
func (m *machine) boot(script, disk, name string) {
	m.t.Helper()
	cmd := m.command(script, "timeout", "180", "bash")
	out, err := cmd.StderrPipe()
	require.NoError(m.t, err)
	require.NoError(m.t, kit.StartChild(cmd))
	var log strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(out, &log)); lines.Scan(); {
		if strings.HasSuffix(lines.Text(), "waiting for "+name) {
			m.attach(disk, name)
		}
	}
	require.NoError(m.t, cmd.Wait(), log.String())
	m.start()
}

func (m *machine) start() {
	m.t.Helper()
	cmd := m.command("", "sh", "-ec", `
key() { sed -n "s/^$1=-\?//p" /etc/systemd/system/multi-user.target.wants/strandline.service; }
set -a; [ ! -e "$(key EnvironmentFile)" ] || . "$(key EnvironmentFile)"
cd "$(key WorkingDirectory)"
exec setpriv --pdeathsig KILL --reuid "$(key User)" --regid "$(key Group)" --clear-groups $(key ExecStart)`)
	var log strings.Builder
	cmd.Stderr = &log
	require.NoError(m.t, kit.StartChild(cmd))
	m.broker = cmd
	m.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if m.t.Failed() {
			m.t.Logf("broker log:\n%s", log.String()[max(0, log.Len()-2000):])
		}
	})
}

func (m *machine) stop() {
	m.t.Helper()
	require.NoError(m.t, m.broker.Process.Signal(syscall.SIGTERM))
	require.NoError(m.t, m.broker.Wait())
}

// awaitHealth returns the JSON status of a healthy cluster with so many voters.
func (m *machine) awaitHealth(voters int) (status string) {
	m.t.Helper()
	kit.Eventually(m.t, 2*time.Minute, "the cluster is healthy", func() bool {
		var err error
		status, err = tfCapture(m.command("", "strandline", "cluster", "status", "--check", "-o", "json"))
		return err == nil && machineVoters(m.t, status) == voters
	})
	return status
}

func machineVoters(t *testing.T, status string) (voters int) {
	var cluster struct{ Nodes []struct{ Voter bool } }
	require.NoError(t, json.Unmarshal([]byte(status), &cluster))
	for _, node := range cluster.Nodes {
		if node.Voter {
			voters++
		}
	}
	return voters
}

// machineDisk returns a blank loop device. Like a new encrypted EBS volume, it begins
// with random bytes.
func machineDisk(t *testing.T, size int64) string {
	t.Helper()
	image, noise := filepath.Join(t.TempDir(), "disk"), make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	tfWrite(t, image, string(noise))
	require.NoError(t, os.Truncate(image, size))
	out, err := tfCapture(exec.Command("losetup", "--find", "--show", image))
	require.NoError(t, err, out)
	device, err := os.Open(strings.TrimSpace(out))
	require.NoError(t, err)
	t.Cleanup(func() { _ = device.Close() })
	// Linux defers this until the last close, so a killed test leaves no device.
	require.NoError(t, exec.Command("losetup", "--detach", device.Name()).Run())
	return device.Name()
}

func machineSum(t *testing.T, name string) string {
	t.Helper()
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	require.NoError(t, err)
	return fmt.Sprintf("%x", sum.Sum(nil))
}

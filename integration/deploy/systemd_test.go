//go:build deploy

package deploy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

// pkgMachine is a fresh Debian that runs systemd, without a network.
type pkgMachine struct {
	t   *testing.T
	pid string // of its systemd
}

// pkgBoot boots a copy of the root that tools.sh made, with a folder as /packages.
func pkgBoot(t *testing.T, packages string) *pkgMachine {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("systemd-nspawn needs root")
	}
	debian, root := filepath.Join(toolsDir(t), "debian"), filepath.Join(t.TempDir(), "root")
	if _, err := os.Stat(debian + "/.complete"); err != nil {
		kit.MissingFrom(t, "a Debian root", "tools-deploy")
	}
	boxShell(t, "", `cp -a "$1/root" "$2"; cp -r "$3" "$2/packages"`, debian, root, packages)
	// The machine gets control groups of its own, in the hierarchies that systemd uses.
	name := fmt.Sprintf("strandline-%d-%s", os.Getpid(), filepath.Base(t.Name()))
	const groups = `for g in /sys/fs/cgroup{,/unified,/systemd}; do [ -e $g/cgroup.procs ] || continue; `
	t.Cleanup(func() { boxShell(t, "", groups+`find "$g/$1" -depth -type d -delete; done`, name) })
	cmd := exec.Command("unshare", "--mount", "bash", "-ec", groups+`mkdir "$g/$1"; echo $$ >"$g/$1/cgroup.procs"; done
		mount -t tmpfs tmpfs /run
		LD_LIBRARY_PATH=$(echo "$2"/usr/lib/*-linux-*/systemd) exec "$2/usr/bin/systemd-nspawn" --directory="$2" --machine="$1" --system-call-filter=cachestat \
			--register=no --keep-unit --link-journal=no --private-network --console=read-only --kill-signal=SIGKILL --boot`,
		"bash", name, root)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	nspawn, m := startBoxProcess(t, "", cmd), &pkgMachine{t: t}
	t.Cleanup(func() {
		if t.Failed() && m.pid != "" {
			out, _ := m.try("journalctl -u strandline -n 40 -o cat")
			t.Log(out)
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		nspawn.wait()
	})
	kit.Eventually(t, boxTimeout, "systemd runs", func() bool {
		require.True(t, nspawn.running(), nspawn.output())
		m.pid = boxShell(t, "", `pgrep -x -P "$1" systemd || true`, fmt.Sprint(cmd.Process.Pid))
		return m.pid != ""
	})
	m.await("systemctl is-active multi-user.target")
	return m
}

func (m *pkgMachine) try(script string) (string, error) {
	cmd := exec.Command("nsenter", "--all", "--target", m.pid, "bash", "-euo", "pipefail",
		"-c", "test -e /packages/new.deb\n"+script)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (m *pkgMachine) sh(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	require.NoError(m.t, err, "%s\n%s", script, out)
	return out
}

func (m *pkgMachine) await(script string) {
	m.t.Helper()
	kit.Eventually(m.t, boxTimeout, script, func() bool {
		_, err := m.try(script)
		return err == nil
	})
}

func (m *pkgMachine) show(property string) string {
	return m.sh("systemctl show strandline -P " + property)
}

const pkgRead = "strandline consume greetings --exit-at-end"

// lifecycle installs a package, upgrades it over data and an edited configuration, and removes it.
func (m *pkgMachine) lifecycle(install, upgrade, remove string) {
	t := m.t
	m.sh(install)
	require.Equal(t, "inactive", m.show("ActiveState"), "a broker must not start before it is configured")
	require.Equal(t, "root:strandline 640\nroot:root 600\nstrandline:strandline 750",
		m.sh("stat -c '%U:%G %a' /etc/strandline/{server.properties,environment} /var/lib/strandline"))
	m.sh("grep -q StrandlineStoreDown /usr/share/strandline/alerts.yml")
	require.Contains(t, m.sh("zcat /usr/share/man/man1/strandline-server.1.gz"),
		"STRANDLINE_ and the key in upper case with _ for")
	m.sh(
		`cd /usr/share; ls zsh/*/_strandline fish/*/strandline.fish; . bash-completion/completions/strandline; complete -p strandline`,
	)
	m.sh(
		`echo num.partitions=2 >>/etc/strandline/server.properties; systemctl enable --now strandline; echo kept | strandline produce greetings`,
	)
	pid := m.show("MainPID")
	require.Equal(t, "strandline", m.sh("stat -c %U /proc/"+pid))

	m.sh("echo OWN=kept >/etc/strandline/environment; chmod 644 /etc/strandline/environment")
	require.Contains(t, m.sh(upgrade), "systemctl restart strandline")
	require.Equal(t, "OWN=kept\n600", m.sh("cd /etc/strandline; cat environment; stat -c %a environment; : >environment"))
	require.Equal(t, []string{pid, "enabled"}, []string{m.show("MainPID"), m.show("UnitFileState")},
		"an upgrade leaves the service alone")
	m.sh("systemctl restart strandline; strandline health --wait")
	require.Contains(t, kit.JSONFields(m.sh("strandline cluster status -o json"), "version"), pkgTag)
	require.Contains(t, m.sh("strandline topic create after"), "2 partitions")
	require.Contains(t, m.sh(pkgRead), "kept")

	pid = m.show("MainPID")
	m.sh(remove)
	m.sh(`test ! -e /proc/` + pid +
		`; test ! -e /usr/bin/strandline; test ! -L /etc/systemd/system/multi-user.target.wants/strandline.service
		grep -rq kept /var/lib/strandline/logs`)
	m.await(`test $(journalctl -u strandline | grep -c msg=stopped) = 2`)
	require.NotRegexp(t, "level=ERROR|Failed", m.sh("journalctl -u strandline"))
}

// hardening runs the tier, a group and compaction under the unit, and requires that
// the kernel refuses nothing.
func (m *pkgMachine) hardening() {
	t := m.t
	require.Empty(t, m.sh("systemd-analyze verify strandline.service"))
	score := m.sh("systemd-analyze security --threshold=20 strandline.service | tail -1")
	t.Log(score)
	m.sh(`systemctl stop strandline
		printf 'STRANDLINE_%s_MS=100\n' LOG_{INITIAL_TASK_DELAY,RETENTION_CHECK_INTERVAL,SEGMENT_DELETE_DELAY,CLEANER_BACKOFF} \
			REMOTE_{LOG_MANAGER_TASK_INTERVAL,MANIFEST_INTERVAL,OBJECT_DELETE_DELAY} GROUP_INITIAL_REBALANCE_DELAY >/etc/strandline/environment
		echo STRANDLINE_REMOTE_RECOVERY_WINDOW_MS=0 >>/etc/strandline/environment
		echo STRANDLINE_OFFSETS_TOPIC_NUM_PARTITIONS=1 >>/etc/strandline/environment`)
	// Tracing systemd catches the server's first system call.
	traces := t.TempDir()
	strace := startBoxProcess(t, "", exec.Command(kit.Tool(t, "strace"), "-f", "-o", traces+"/all", "-p", m.pid))
	kit.Eventually(t, boxTimeout, "strace has attached", func() bool {
		return strings.Contains(strace.output(), "attached")
	})
	m.sh(`systemctl start strandline
		strandline topic create tiered --config segment.bytes=1048576 --config remote.storage.enable=true --config local.retention.bytes=1
		strandline topic create table --config segment.bytes=1048576 --config cleanup.policy=compact
		for topic in tiered table; do seq -f 'key=%01000g' 4000 | strandline produce $topic --key-separator = --compression none; done`)
	m.await(`strandline tier status tiered -o json | grep '"localStartOffset":[1-9]'`)
	m.await(`test $(strandline consume table --exit-at-end | wc -l) -lt 4000`)
	m.sh(
		`test $(strandline consume tiered --group readers --exit-at-end | wc -l) = 4000; strandline topic delete tiered --wait`,
	)
	require.Contains(t,
		m.sh(`exec 3<>/dev/tcp/127.0.0.1/9644; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; grep ^process_ <&3`),
		"process_start_time_seconds")
	m.sh("systemctl stop strandline")
	require.Equal(t, "success", m.show("Result"))
	_ = strace.cmd.Process.Signal(syscall.SIGTERM)
	strace.wait()
	boxShell(t, traces, `sed -n '\|execve("/usr/bin/strandline"|,$p' all | grep -v "^$1 " >server`, m.pid)
	// Go offers every file to epoll, which refuses regular ones with or without the unit.
	// The result of rt_sigreturn is only a restored register.
	require.Empty(t, boxShell(t, traces,
		`grep -E '= -1 (EPERM|EACCES|EROFS|EAFNOSUPPORT)' server | grep -vE 'epoll_ctl|rt_sigreturn' | head || true`))
	calls := strings.Fields(boxShell(t, traces, `grep -oP '^\d+ +\K\w+(?=\()' server | sort -u`))
	require.Subset(t, calls, []string{"setpriority", "sched_setattr", "sendfile", "fdatasync", "flock"})
	if !errors.Is(unix.Cachestat(0, nil, nil, 0), unix.ENOSYS) { // the server's newest system call
		require.Empty(t, boxShell(t, traces, `grep '= -1 ENOSYS' server | grep -v rt_sigreturn || true`))
	}
	t.Log("system calls:", calls)
}

// failures checks which exits lead to a restart.
func (m *pkgMachine) failures() {
	t := m.t
	m.sh("systemctl start strandline; strandline health --wait; systemctl kill --kill-who=main -s KILL strandline")
	m.await(`test $(systemctl show strandline -P NRestarts) = 1; strandline health`)
	m.sh("systemctl stop strandline; install -d -o strandline /srv/cache")
	for _, c := range []struct{ setting, status, remedy string }{
		{"STRANDLINE_NODE_ID=one", "2", "STRANDLINE_NODE_ID"},
		{"STRANDLINE_REMOTE_CACHE_DIR=/srv/cache", "3", "ReadWritePaths"},
	} {
		_, err := m.try("echo " + c.setting + " >/etc/strandline/environment; systemctl start strandline")
		require.Error(t, err, c.setting)
		require.Equal(t, []string{"failed", c.status}, []string{m.show("SubState"), m.show("ExecMainStatus")})
		m.await("journalctl -t strandline | grep " + c.remedy)
	}
	m.sh(
		`cd /etc/systemd/system; mkdir strandline.service.d; printf '[Service]\nReadWritePaths=/srv/cache\n' >strandline.service.d/disk.conf
		systemctl daemon-reload; systemctl start strandline; strandline health --wait; systemctl stop strandline`,
	)

	// The first machine of a cluster starts without the others.
	m.sh(
		`rm -r /var/lib/strandline/*; sed -i '/CONTROLLER\|quorum.voters/s/^#//' /etc/strandline/server.properties; systemctl start strandline`,
	)
	m.await(`(strandline health 2>&1 || true) | grep 'a new cluster forms once'`)
	m.sh("systemctl stop strandline")
	require.Equal(t, "success", m.show("Result"))
}

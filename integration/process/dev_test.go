package process

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// newDev prepares `server --dev` on free ports. tmp is its TMPDIR.
func newDev(t *testing.T, flags ...string) (s *kit.Server, tmp string) {
	s = kit.New(t, t.TempDir(), map[string]string{
		"log.dirs":                  "-",
		"metadata.log.dir":          "-",
		"remote.cache.dir":          "-",
		"schema.registry.listeners": "http://127.0.0.1:0",
		"ready.file":                filepath.Join(t.TempDir(), "ready.json"),
	})
	s.Flags = append([]string{"--dev"}, flags...)
	tmp = t.TempDir()
	s.Env("TMPDIR=" + tmp)
	return s, tmp
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestDevServesEverythingAndLeavesNothing(t *testing.T) {
	t.Parallel()
	s, tmp := newDev(t)
	other, _ := newDev(t)
	other.Env("TMPDIR=" + tmp)
	s.MustStart()
	other.MustStart()
	sh := shell{s, t}
	for _, line := range []string{
		"topic create t", "topic create local --config remote.storage.enable=false",
		"topic create c --config cleanup.policy=compact",
	} {
		_, advice, code := s.CLI("", strings.Fields(line)...)
		require.Zero(t, code, advice)
		require.Empty(t, advice)
	}
	sh.does("hello\n", "produce", "t")
	require.NotRegexp(t, "would lose|not covered|by mistake", sh.does("", "tier", "status"))
	code, page := s.Get("/console/tier")
	require.Equal(t, http.StatusOK, code)
	require.NotContains(t, page, "backup")
	sh.does("", "tier", "flush", "t")
	require.NotEmpty(t, kit.Files(t, tmp, ".seg"))
	resp, err := http.Get(s.Ready.Schemas + "/subjects")
	require.NoError(t, err)
	defer resp.Body.Close()
	subjects, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.JSONEq(t, "[]", string(subjects))
	sh.does("", "topic", "create", "wanted", "--config", "remote.copy.max.lag.ms=60000")
	require.Regexp(t, "(?s)would lose.*by mistake", sh.does("", "tier", "status"), "a topic asks for a backup")
	sh.does(strings.Repeat("x\n", 1200), "produce", "t")
	_, page = s.Get("/console/tier")
	require.Contains(t, page, "would lose <strong>1,200 records")
	require.Contains(t, page, "a backup only if it is on other disks")

	require.Zero(t, s.Stop())
	busyMachine := strings.NewReplacer(`WARN msg="the disk is slow`, "", `WARN msg="the node is short of CPU time`, "")
	require.NotRegexp(t, "level=(WARN|ERROR)", busyMachine.Replace(s.Log()))
	require.Len(t, namesIn(t, tmp), 1, "the other broker's folder stays")
	shell{other, t}.does("hello\n", "produce", "t")
	require.Empty(t, namesIn(t, s.Dir), "the working directory may be read-only")
}

func TestEveryEndOfDevRemovesItsFolder(t *testing.T) {
	t.Parallel()
	for name, signals := range map[string][]syscall.Signal{
		"Ctrl-C":            {syscall.SIGINT},
		"a closed terminal": {syscall.SIGHUP},
		"a second signal":   {syscall.SIGINT, syscall.SIGTERM},
	} {
		s, tmp := newDev(t)
		s.MustStart()
		for _, signal := range signals {
			s.Signal(signal)
		}
		s.Wait(time.Minute)
		require.Empty(t, namesIn(t, tmp), name)
	}

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	s, tmp := newDev(t)
	s.Set("listeners", "PLAINTEXT://"+taken.Addr().String())
	refused(t, s, 4, "port 0")
	s.Set("remote.store.url", "file://"+filepath.Join(tmp, "mine"))
	refused(t, s, 2, "--data-dir")
	require.Empty(t, namesIn(t, tmp))
	s.Env("TMPDIR=" + filepath.Join(tmp, "missing"))
	refused(t, s, 3, "TMPDIR or --data-dir")
	s.Flags = []string{"--data-dir", tmp}
	refused(t, s, 2, "goes with --dev")
}

func TestDevKeepsANamedFolder(t *testing.T) {
	t.Parallel()
	flag, _ := newDev(t, "--data-dir", "./data")
	compose, _ := newDev(t)
	controller := kit.FreeAddr(t)
	compose.Set("listeners", "-")
	compose.Env("KAFKA_LOG_DIRS="+filepath.Join(compose.Dir, "data"), "KAFKA_NODE_ID=3",
		"KAFKA_PROCESS_ROLES=broker,controller",
		"KAFKA_LISTENERS=PLAINTEXT_HOST://127.0.0.1:0,CONTROLLER://"+controller,
		"KAFKA_CONTROLLER_QUORUM_VOTERS=3@"+controller,
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
		"KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
		"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1", "KAFKA_HEAP_OPTS=-Xmx1g", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw")
	for _, s := range []*kit.Server{flag, compose} {
		s.MustStart()
		shell{s, t}.does("kept\n", "produce", "t")
		s.Restart(false)
		require.Equal(t, "kept\n", shell{s, t}.does("", "consume", "t", "--exit-at-end"))
		require.Zero(t, s.Stop())
		require.Equal(t, []string{"cache", "logs", "metadata", "tier"}, namesIn(t, filepath.Join(s.Dir, "data")))
	}
	require.Equal(t, 3, compose.Ready.NodeID)
	require.Contains(t, compose.Log(), "CLUSTER_ID, KAFKA_HEAP_OPTS")
}

func TestAwaitConfigBehindAMappedPort(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "mapped.properties")
	s, tmp := newDev(t, "--await-config", file)
	waits := func(reason string) {
		kit.Eventually(t, time.Minute, reason, func() bool { return strings.Contains(s.Log(), reason) })
	}
	s.Spawn()
	waits("does not exist yet")
	require.Zero(t, s.Stop())
	require.Empty(t, namesIn(t, tmp))

	inside := kit.FreeAddr(t)
	s.Set("listeners", "PLAINTEXT://"+inside)
	s.Spawn()
	waits("does not exist yet")
	mapped := kit.Publish(t, "127.0.0.1:0", inside)
	line := "advertised.listeners=PLAINTEXT://" + mapped
	require.NoError(t, os.WriteFile(file, []byte(line[:len(line)-1]), 0o600))
	waits("its last line is not")
	require.NoError(t, os.WriteFile(file, []byte(line+"\n# end\n"), 0o600))
	require.NoError(t, s.AwaitReady(time.Minute))
	require.Equal(t, mapped, s.Addr)
	sh := shell{s, t}
	sh.does("through\n", "produce", "t")
	require.Equal(t, "through\n", sh.does("", "consume", "t", "--group", "g", "--count", "1"))
	require.Contains(t, sh.does("", "cluster", "status"), mapped)
}

func TestCreateIfNotExists(t *testing.T) {
	t.Parallel()
	sh := shell{kit.Start(t, nil), t}
	create := []string{"topic", "create", "t", "--if-not-exists", "-o", "json"}
	require.Equal(t, true, keysOf(t, sh.does("", create...))["created"])
	require.Equal(t, false, keysOf(t, sh.does("", append(create, "--partitions", "5")...))["created"])
	require.Regexp(t, `(?m)^t +1 `, sh.does("", "topic", "list", "--long"))
	sh.fails(1, "", []string{"topic", "create", "t"}, "exists")
	sh.fails(1, "", []string{"topic", "create", "u", "--if-not-exists", "--replication-factor", "3"})
}

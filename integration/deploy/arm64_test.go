//go:build deploy

package deploy

import (
	"debug/elf"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// armVariable names the arm64 binary, for the isolated process.
const armVariable = "TEST_ARM64_BINARY"

// armBinary is the server for linux/arm64, and the qemu that runs it.
type armBinary struct{ qemu, path string }

// start runs a stopped server with this binary.
func (a armBinary) start(t *testing.T, s *kit.Server) {
	s.Build = a.path
	s.RunThrough(a.qemu)
	startEmulated(t, s)
}

// startEmulated starts a server that runs through qemu. Emulation is too slow for the limit of MustStart.
func startEmulated(t *testing.T, s *kit.Server) {
	s.Spawn()
	require.NoError(t, s.AwaitReady(boxTimeout))
}

// cliOf returns a function that runs client commands with a program, and gives each the flags.
func cliOf(t *testing.T, flags string, program ...string) func(stdin, args string) string {
	return func(stdin, args string) string {
		t.Helper()
		return mustCapture(
			t,
			exec.Command(program[0], slices.Concat(program[1:], strings.Fields(args+" "+flags))...),
			stdin,
		)
	}
}

// Checksums, codecs and ciphers have code of their own for arm64, which no other test executes. qemu keeps this
// machine's order of memory accesses, so it cannot show a race that only arm64's weaker order allows.
func TestReleaseOnArm64(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	kit.Tool(t, "minio")
	arm := armBinary{deployTool(t, "qemu-execve-aarch64"), os.Getenv(armVariable)}
	if arm.path == "" {
		arm.path = t.TempDir() + "/strandline"
		boxShell(t, repoPath(t), `GOARCH=arm64 make build BIN="$1"`, arm.path)
		require.NoError(t, os.Setenv(armVariable, arm.path))
	}
	if !kit.Isolated(t) {
		return
	}
	file, err := elf.Open(arm.path)
	require.NoError(t, err)
	defer file.Close()
	require.Equal(t, elf.EM_AARCH64, file.Machine)

	t.Run("codecs", func(t *testing.T) { armCodecs(t, arm) })
	t.Run("cluster", func(t *testing.T) { armJoinsCluster(t, arm) })
	t.Run("scram", func(t *testing.T) { armScram(t, arm) })
}

// armCodecs sends each codec through an arm64 broker and MinIO, with TLS on both sides. What one processor's client
// writes, the other's reads.
func armCodecs(t *testing.T, arm armBinary) {
	minio, ca := kit.StartMinIOWithTLS(t, "tier"), kit.NewCA(t)
	set := minio.Properties("arm")
	require.NotContains(t, set, "remote.store.driver")
	maps.Copy(set, quickEviction())
	maps.Copy(set, ca.Stores(ca.Issue("broker", "127.0.0.1")))
	set["listeners"], set["log.remote.compression.type"] = "SSL://127.0.0.1:0", "zstd"
	s := kit.New(t, t.TempDir(), set)
	s.Env("AWS_CA_BUNDLE=" + minio.CA.File)
	arm.start(t, s)

	tfWrite(
		t,
		s.Dir+"/client.properties",
		"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location="+ca.File,
	)
	flags := "-b " + s.Addr + " --command-config " + s.Dir + "/client.properties"
	native, emulated := cliOf(t, flags, kit.Binary(t)), cliOf(t, flags, arm.qemu, arm.path)
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		writeToTier(t, native, "native-"+codec, codec)
		require.Equal(t, imageLines(), emulated("", "consume --exit-at-end --timeout 3m native-"+codec), codec)
		writeToTier(t, emulated, "emulated-"+codec, codec)
		require.Equal(t, imageLines(), native("", "consume --exit-at-end --timeout 3m emulated-"+codec), codec)
	}
	require.Positive(t, s.Metric("strandline_remote_read_bytes_total"))
	require.Zero(t, s.Stop())
	require.NotContains(t, s.Log(), "level=ERROR")
}

// armScram logs in to an arm64 broker with both hashes. One processor hashes each password for the stored credential,
// and the other for the login.
func armScram(t *testing.T, arm armBinary) {
	dir := t.TempDir()
	tfWrite(t, dir+"/users", "admin=a-long-password\n")
	s := kit.New(t, t.TempDir(), map[string]string{
		"listeners":                     "SASL_PLAINTEXT://127.0.0.1:0",
		"sasl.enabled.mechanisms":       "SCRAM-SHA-256,SCRAM-SHA-512",
		"sasl.scram.initial.users.file": dir + "/users",
	})
	arm.start(t, s)
	login := func(mechanism, user, password string) (flags string) {
		file := dir + "/" + mechanism + user + password
		tfWrite(t, file, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism="+mechanism+
			"\nsasl.username="+user+"\nsasl.password="+password)
		return "--timeout 3m -b " + s.Addr + " --command-config " + file
	}
	for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		admin := cliOf(t, login(mechanism, "admin", "a-long-password"), kit.Binary(t))
		admin("another-password", "user set shop --password-file -")
		shop := cliOf(t, login(mechanism, "shop", "another-password"), arm.qemu, arm.path)
		require.Contains(t, shop("", "whoami"), "User:shop")

		out, err := tfCapture(exec.Command(kit.Binary(t), strings.Fields("whoami "+login(mechanism, "shop", "wrong"))...))
		require.Error(t, err)
		require.Contains(t, out, "SASL_AUTHENTICATION_FAILED")
	}
	require.Zero(t, s.Stop())
}

// armJoinsCluster restarts a voter as arm64 on the folder that it wrote natively. It then serves the only replica of
// one partition, and leads and follows others. After a kill, it recovers its logs.
func armJoinsCluster(t *testing.T, arm armBinary) {
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("alone", 3, 1)
	c.CreateTopic("replicated", 3, 3)
	each := func(do func(topic string, partition int32)) {
		for partition := range int32(3) {
			do("alone", partition)
			do("replicated", partition)
		}
	}
	before, after := kit.Numbered("native", 500), kit.Numbered("mixed", 500)
	requireAll := func(topic string, partition int32) {
		require.Equal(t, slices.Concat(before, after), c.Read(topic, partition, 1000), "%s-%d", topic, partition)
	}
	each(func(topic string, partition int32) { c.Write(topic, partition, before...) })

	node := c.Node(c.Leader("alone", 0))
	require.Zero(t, node.Stop())
	arm.start(t, node)
	c.AwaitInSync("alone", "replicated")
	each(func(topic string, partition int32) { c.Write(topic, partition, after...) })
	each(requireAll)

	node.Kill()
	startEmulated(t, node)
	c.AwaitInSync("alone", "replicated")
	each(requireAll)

	// While a native voter is down, the controller needs the arm64 node's vote.
	for _, other := range c.Nodes {
		if other == node {
			continue
		}
		require.Zero(t, other.Stop())
		for partition := range int32(3) {
			requireAll("replicated", partition)
		}
		c.Start()
		c.AwaitInSync("alone", "replicated")
	}
	each(requireAll)
	require.Zero(t, node.Stop())
}

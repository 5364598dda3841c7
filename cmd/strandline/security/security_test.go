package security

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/configfile"
)

func run(args ...string) error {
	cmd := Command()
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(append([]string{"init"}, args...))
	return cmd.Execute()
}

// contents reads every file below dir, and checks that only its owner can.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := entry.Info()
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, name)
		if !entry.IsDir() {
			content, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			files[name] = string(content)
		}
		return nil
	}))
	return files
}

func TestLaterRunsOnlyAdd(t *testing.T) {
	dir := filepath.Join(t.TempDir(), `clés \ 100%`)
	require.NoError(t, run(dir, "--node", "1=a.example,10.0.0.1", "--node", "2=[fd00::2]:9192"))
	first := contents(t, dir)
	require.NoError(t, os.Remove(filepath.Join(dir, "admin/client.pem")))
	require.NoError(t, run(dir, "--node", "1=a.example", "--node", "7=c.example", "--client", "billing"))
	second := contents(t, dir)
	for name, content := range first {
		require.Equal(t, name != "admin/client.pem", content == second[name], name)
	}

	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(first["node-1/ca.pem"])))
	verify := func(name, host string, usage x509.ExtKeyUsage) error {
		pair, err := tls.X509KeyPair([]byte(second[name]), []byte(second[name]))
		require.NoError(t, err)
		_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}
	for host, name := range map[string]string{
		"a.example": "node-1",
		"10.0.0.1":  "node-1",
		"fd00::2":   "node-2",
		"c.example": "node-7",
		"127.0.0.1": "node-7",
	} {
		require.NoError(t, verify(name+"/node.pem", host, x509.ExtKeyUsageServerAuth))
		require.NoError(t, verify(name+"/node.pem", "", x509.ExtKeyUsageClientAuth))
	}
	require.NoError(t, verify("billing/client.pem", "", x509.ExtKeyUsageClientAuth))
	require.Error(t, verify("billing/client.pem", "", x509.ExtKeyUsageServerAuth), "a client cannot pass for a broker")

	added, _, err := configfile.ReadClientProperties(filepath.Join(dir, "node-7/server.properties"))
	require.NoError(t, err)
	require.Equal(t, "broker", added["process.roles"])
	require.Equal(t, "1@a.example:9093,2@[fd00::2]:9193", added["controller.quorum.voters"])
	require.FileExists(t, added["ssl.keystore.location"])
	require.Equal(t, first["node-1/users.properties"], second["node-7/users.properties"])
}

func TestOnlyARunWithNodesSaysToStartThem(t *testing.T) {
	dir := t.TempDir()
	printed := func(flags ...string) string {
		var out strings.Builder
		cmd := Command()
		cmd.SetOut(&out)
		cmd.SetArgs(append([]string{"init", dir}, flags...))
		require.NoError(t, cmd.Execute())
		return out.String()
	}
	require.Contains(t, printed(), "strandline server")
	require.NotContains(t, printed("--client=billing"), "strandline server")
	require.Contains(t, printed("--node=2=b.example"), "strandline server")
}

func TestNoCertificateOutlastsItsAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		end := func(name string) time.Time {
			pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name), filepath.Join(dir, name))
			require.NoError(t, err)
			return pair.Leaf.NotAfter
		}
		const year = 365 * 24 * time.Hour
		require.NoError(t, run(dir, "--days=3650"))
		require.Equal(t, end(authorityFile), end("node-1/node.pem"))

		time.Sleep(year)
		require.NoError(t, run(dir, "--days=3650", "--client=long"))
		require.Equal(t, end(authorityFile), end("long/client.pem"))
		require.NoError(t, run(dir, "--client=usual"))
		require.WithinDuration(t, time.Now().Add(2*year), end("usual/client.pem"), time.Second)

		time.Sleep(10 * year)
		require.NoError(t, os.Remove(filepath.Join(dir, "admin/client.pem")))
		require.ErrorContains(t, run(dir), "the authority expired")
	})
}

func TestEachFolderHasItsOwnSecrets(t *testing.T) {
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	require.NoError(t, run(a))
	require.NoError(t, run(b))
	for _, name := range []string{authorityFile, "node-1/users.properties"} {
		require.NotEqual(t, contents(t, a)[name], contents(t, b)[name])
	}
}

func TestRefusalsWriteNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	require.NoError(t, run(dir, "--node", "1=a"))
	before := contents(t, dir)
	for flag, want := range map[string]string{
		"--node=1=b":               "has node 1 at a:9092",
		"--node=1=a,b":             "lacks the name b",
		"--node=b":                 "want ID=HOST",
		"--node=3=0.0.0.0":         "want ID=HOST",
		"--node=3=b:x":             "want ID=HOST",
		"--node=3=b\nc=d":          "want ID=HOST",
		"--node=9=b":               "same id",
		"--node=3=z:9094":          "three ports",
		"--node-dir=etc":           "absolute",
		"--days=0":                 "want 1 to",
		"--client=../x":            "letters",
		"--client=CA":              "letters",
		"--client=strandline-node": "letters",
	} {
		require.ErrorContains(t, run(dir, "--node=9=z", flag), want)
		require.Equal(t, before, contents(t, dir), flag)
	}
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "ca")))
	require.ErrorContains(t, run(dir, "--client=x"), "put the authority back")
}

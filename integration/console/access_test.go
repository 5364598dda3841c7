package console_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAccessPage(t *testing.T) {
	t.Parallel()
	c, name := secured(t), unique(t, "listed")
	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte(password), 0o600))
	cli(t, c, "user", "set", name, "--password-file", file)
	cli(t, c, "acl", "grant", "--principal", name, "--consumer", "--topic", name, "--group", markup)
	cli(t, c, "quota", "set", "--user", name, "producer_byte_rate=10MiB")

	b := browse(t, c.Node(2))
	b.LogIn("admin")
	b.Follow(".top nav a", "Access")
	b.Reloading("#quotas", "--user "+name, "10485760", "quota set")
	b.See("#users", name, "SCRAM-SHA-512", "user set")
	b.Follow("#users a", name)
	b.See("#acls", "User:"+name, markup, "acl grant")
	require.Zero(t, b.Count("main form[method=post]"))
	b.Shoot("access")

	guest := browse(t, c.Node(2))
	guest.LogIn("guest")
	guest.Open("/console/access")
	require.Equal(t, 3, guest.Count(".denied"))
	require.NotContains(t, guest.Text("main"), name)

	open := browse(t, plain(t).Node(1))
	open.Open("/console/access")
	open.See("#acls", "every client may do everything")
	require.Zero(t, open.Count(".problem"))
}

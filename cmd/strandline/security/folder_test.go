package security

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFoldersHaveTheFilesOfInit(t *testing.T) {
	site, now, dir := Site{Hosts: []string{"a.example", "*.b.example"}, Dir: "/keys"}, time.Now(), t.TempDir()+"/keys"
	require.NoError(t, run(dir, "--node=0=a.example,*.b.example", "--node-dir=/keys"))
	ca, err := NewAuthority(now)
	require.NoError(t, err)
	nodes, err := ca.IssueNodes(site, nil, now)
	require.NoError(t, err)
	require.Equal(t, contents(t, dir)["node-0/server.properties"], string(nodes[serverFile]))
	require.ElementsMatch(t, []string{"a.example", "*.b.example", "localhost", "127.0.0.1"}, nodes.NodeNames())

	admin, err := ca.IssueClient(adminName, site, now)
	require.NoError(t, err)
	require.Contains(t, string(admin[clientFile]), "security.protocol=SSL\n")
	require.Contains(t, string(admin[clientFile]), "=/keys/client.pem\n")
	require.True(t, admin.ConnectsTo(site))
	require.False(t, admin.ConnectsTo(Site{Hosts: []string{"example"}}))
	require.True(t, nodes.Trusts(admin))

	other, err := NewAuthority(now)
	require.NoError(t, err)
	require.False(t, nodes.Trusts(other))
	require.False(t, nodes.Trusts(nil))
	delete(other, passwordFile)
	_, err = other.IssueNodes(site, nil, now)
	require.ErrorContains(t, err, "password is missing")
}

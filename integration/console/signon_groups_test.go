package console_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// startSignOnWithGroups starts a cluster in which only node 1 reads groups. Each broker leads one partition of the topic
// open.
func startSignOnWithGroups(t *testing.T) *kit.Cluster {
	issuer := "http://" + strings.Replace(kit.FreeAddr(t), "127.0.0.1", "localhost", 1)
	c := newSecuredCluster(t)
	node := c.Node(1)
	node.Set("console.oidc.issuer.url", issuer)
	node.Set("console.oidc.client.id", "console")
	node.Set("console.oidc.client.secret", clientSecret)
	node.Set("console.oidc.groups.claim", "groups")
	node.Set("console.oidc.scopes", "groups")
	c.Start()
	startProvider(t, issuer, node)
	c.CreateTopic("open", 3, 1)
	for p := range int32(3) {
		c.Write("open", p, "parcel-"+string('a'+p))
	}
	return c
}

// signOnTo repeats a sign-on until a new grant has reached the node.
func (ta *tab) signOnTo(path, user string) {
	ta.Open(path)
	ta.until("the grant admits the user", func() bool {
		ta.SignOn(user)
		return ta.Location() == path
	})
}

func TestSignOnByGroup(t *testing.T) {
	t.Parallel()
	c := startSignOnWithGroups(t)
	c.CreateTopic("closed", 1, 1)
	cli(t, c, "acl", "grant", "--principal", "Group:<staff>", "--deny", "--operation", "All", "--topic", "closed")

	b := browse(t, c.Node(1))
	b.Open("/")
	b.SignOn("ann")
	b.See("#groups", "Group:payments", "Group:<staff>")
	b.Shoot("sign-on-groups-refused")

	_, stderr, code := c.Node(2).
		CLI("", strings.Fields("acl grant --principal Group:payments --operation Read --topic *")...)
	require.Zero(t, code, stderr)
	require.NotContains(t, stderr, "matches nobody", "another broker reads groups")
	b.signOnTo("/console/topics", "ann")
	b.See(".visitor", "User:oidc:ann")
	b.Reloading("#topics", "open")
	require.NotContains(t, b.Text("#topics"), "closed")
	b.Open("/console/records?topic=open")
	b.Reloading("main", "parcel-a", "parcel-b", "parcel-c")

	cli(t, c, "acl", "revoke", "--principal", "Group:payments", "--all")
	b.Reloading("h1", "Log in")
}

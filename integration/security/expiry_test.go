package security

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// TestExpiringCertificateIsAnnounced reloads a certificate in its last hour on one node, and asks another node.
func TestExpiringCertificateIsAnnounced(t *testing.T) {
	t.Parallel()
	const warning = `node 2: the certificate "CN=two" of listener SSL expires at`
	ca := kit.NewCA(t)
	fresh := ca.Issue("two", "127.0.0.1")
	c := kit.NewCluster(t, 2, map[string]string{"inter.broker.listener.name": "PLAINTEXT"})
	site := c.Site(2)
	c.Node(2).Set("listeners", "PLAINTEXT://"+site.Client+",SSL://127.0.0.1:0,CONTROLLER://"+site.Controller)
	c.Node(2).Set("ssl.keystore.location", fresh.File)
	c.Start()
	awaitHealthy := func(what string, warned bool) {
		kit.Eventually(t, kit.ClusterTimeout, what, func() bool {
			_, _, code := c.Node(1).CLI("", "cluster", "status", "--check")
			out, _, _ := c.Node(1).CLI("", "cluster", "status")
			_, page := c.Node(1).Get("/")
			return code == 0 &&
				strings.Contains(out, warning) == warned &&
				strings.Contains(page, "A certificate needs renewal") == warned
		})
	}
	awaitHealthy("a new short-lived certificate has no warning", false)

	old := ca.IssueAt(time.Now().Add(-23*time.Hour), "two", "127.0.0.1")
	require.NoError(t, os.Rename(old.File, fresh.File))
	kit.Eventually(t, kit.ClusterTimeout, "the log warns", func() bool {
		return strings.Contains(c.Node(2).Log(), "a certificate expires soon")
	})
	awaitHealthy("the status and the console warn", true)

	require.NoError(t, os.Rename(ca.Issue("two", "127.0.0.1").File, fresh.File))
	awaitHealthy("the renewal ends the warning", false)
}

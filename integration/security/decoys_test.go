package security

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/integration/kit"
)

// saltShown returns the salt and the iterations of SCRAM's first answer.
func saltShown(t *testing.T, address, user string) string {
	r := kit.Dial(t, address)
	r.Call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-256"})
	resp := r.Call(&kmsg.SASLAuthenticateRequest{
		Version:       1,
		SASLAuthBytes: []byte("n,,n=" + user + ",r=a"),
	}).(*kmsg.SASLAuthenticateResponse)
	_, shown, _ := strings.Cut(string(resp.SASLAuthBytes), ",")
	return shown
}

// contents returns the files below a directory, with the objects of the backup unpacked.
func contents(t *testing.T, dir string) (all []byte) {
	require.NoError(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error {
		b, _ := os.ReadFile(name) // a running node may remove it
		if packed, ok := bytes.CutPrefix(b, []byte("SLBK")); ok {
			r, err := gzip.NewReader(bytes.NewReader(packed[1:])) // after the version
			require.NoError(t, err)
			r.Multistream(false)
			b, err = io.ReadAll(r)
			require.NoError(t, err)
		}
		all = append(all, b...)
		return nil
	}))
	return all
}

func TestTheSaltOfAnUnknownUserRestsOnASecretOfTheNodes(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	c := kit.NewCluster(t, 3, map[string]string{
		"sasl.enabled.mechanisms": "SCRAM-SHA-256", "inter.broker.listener.name": "PLAINTEXT",
		"remote.store.url": "file://" + bucket, "remote.backup.credentials.enable": "true",
	})
	var logins []string
	for n, s := range c.Nodes {
		site := c.Site(int32(n + 1))
		logins = append(logins, kit.FreeAddr(t))
		s.Set("listeners",
			fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s,CONTROLLER://%s", site.Client, logins[n], site.Controller))
	}
	c.Start()
	s := c.Node(1)
	manage(t, s, "first\n", "user set bob --iterations 8192")
	// shown waits until all nodes have the same users, and so give one answer.
	shown := func() string {
		c.Controller()
		for _, node := range c.Nodes {
			manage(t, node, "", "user list")
		}
		answer := saltShown(t, logins[0], "eve")
		for _, address := range logins {
			require.Equal(t, answer, saltShown(t, address, "eve"))
		}
		return answer
	}
	eve := shown()
	require.Len(t, eve, len(saltShown(t, logins[0], "bob")))
	require.True(t, strings.HasSuffix(eve, ",i=8192"), eve)

	manage(t, s, "second\n", "user set bob --iterations 8192")
	require.Equal(t, eve, shown(), "a new password")
	manage(t, s, "third\n", "user set alice --iterations 8192")
	manage(t, s, "", "user delete bob")
	require.Equal(t, eve, shown(), "other users")
	var secret []byte
	kit.Eventually(t, time.Minute, "the metadata log has the seed", func() bool {
		secret = regexp.MustCompile(`scram\.decoy\.seed.[A-Z2-7]{26}`).Find(contents(t, filepath.Join(s.Dir, "metadata")))
		return secret != nil
	})
	secret = secret[len(secret)-26:]

	for _, address := range logins {
		require.Zero(t, kit.Dial(t, address).LogIn(scram.Auth{User: "alice", Pass: "third"}.AsSha256Mechanism()).ErrorCode)
	}
	for n, node := range c.Nodes {
		req := &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true}
		for _, name := range []string{"", "-2", fmt.Sprint(n + 1)} {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				ResourceName: name,
			})
		}
		described := string(kit.Dial(t, node.Addr).Call(req).AppendTo(nil))
		require.Contains(t, described, "sasl.enabled.mechanisms")
		require.NotRegexp(t, "decoy|"+string(secret), described+node.Log())
	}
	c.CreateTopic("t", 1, 3)
	c.Write("t", 0, "v")
	manage(t, s, "", "tier flush")
	stored := string(contents(t, bucket))
	require.Contains(t, stored, `"access"`)
	require.NotContains(t, stored, string(secret))
	c.KillAll()
	c.Start()
	require.Equal(t, eve, shown(), "a restart")
}

package operating

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/backup"
)

func TestWhatTheTierShowsAndStores(t *testing.T) {
	t.Parallel()
	ca, store := kit.NewCA(t), t.TempDir()
	set := ca.Stores(ca.Issue("admin", "127.0.0.1"))
	maps.Copy(set, map[string]string{
		"listener.security.protocol.map":      "PLAINTEXT:SSL,CONTROLLER:SSL",
		"ssl.client.auth":                     "required",
		"authorizer.class.name":               "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                         "User:CN=admin",
		"remote.store.url":                    "file://" + store,
		"remote.log.manager.task.interval.ms": "200",
		"remote.backup.credentials.enable":    "true",
		"remote.recovery.window.ms":           "3600000",
	})
	d := newDesk(t, set, "", "", "")
	files := map[string]string{}
	as := func(name string) desk {
		text := "security.protocol=SSL\n"
		for key, value := range ca.Stores(ca.Issue(name)) {
			text += key + "=" + value + "\n"
		}
		files[name] = filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t, os.WriteFile(files[name], []byte(text), 0o600))
		return desk{d.Cluster, t, append([]string{"--command-config", files[name]}, d.flags...)}
	}
	admin, viewer, operator := as("admin"), as("viewer"), as("operator")
	d.Node(3).Set("remote.backup.credentials.enable", "false")
	d.Start(1, 2, 3)
	typed := func(stdin, line string) {
		_, stderr, code := d.Node(1).CLI(stdin, append(strings.Fields(line), "--command-config", files["admin"])...)
		require.Zero(t, code, stderr)
	}
	admin.run("topic create payroll --partitions 1")
	typed("salary\n", "produce payroll")
	typed("\xef\xbb\xbfpassword\r\n\r\n", "user set app")
	admin.run("acl grant --principal User:CN=viewer --operation Describe --cluster")
	admin.run("acl grant --principal User:CN=viewer --operation Describe --topic *")
	admin.run("acl grant --principal User:CN=viewer --operation Describe --topic payroll --deny")
	admin.run("acl grant --principal User:CN=operator --operation Alter --cluster")
	leftOut := func() int {
		admin.run("tier flush --timeout 2m")
		names, _ := filepath.Glob(store + "/*/backup/*/cluster-*")
		data, err := os.ReadFile(slices.Max(names))
		require.NoError(t, err)
		snapshot, err := backup.Decode[backup.Snapshot]("", data)
		require.NoError(t, err)
		return snapshot.UsersLeftOut
	}
	require.Equal(t, 2, leftOut(), "broker 3 does not agree")
	require.Contains(t, admin.run("tier status"), "true on broker 1,2 and false on broker 3")

	require.Contains(t, kit.JSONFields(viewer.run("tier verify --rate 0 -o json"), "cappedBytesPerSecond"), "52428800")
	require.Empty(t, kit.JSONFields(operator.run("tier verify --rate 0 -o json"), "cappedBytesPerSecond"))
	logs := d.Node(1).Log() + d.Node(2).Log() + d.Node(3).Log()
	require.Equal(t, 2, strings.Count(logs, "began a verification"))
	require.Regexp(t, `audit\W+verify.*CN=viewer.*bytes_per_second\W+52428800`, logs)

	admin.run("topic delete payroll")
	id, _, _ := strings.Cut(strings.Split(admin.run("tier recover --topic payroll -o json"), `"id":"`)[1], `"`)
	for _, caller := range []desk{viewer, operator} {
		require.NotContains(t, caller.run("tier recover -o json --topic="+id), "payroll")
		require.Contains(t, caller.run("tier recover --topic="+id), "covers topics that you may not describe (topics: 1)")
	}
	done := operator.run("tier recover --execute --timeout 2m --topic=" + id)
	require.Contains(t, done, "Recovered 1 topic")
	require.NotContains(t, done, "payroll")
	require.Contains(t, admin.run("tier status"), "(topics: 1, such as payroll)")
	require.Contains(t, viewer.run("tier status"), "paused since a recovery (topics: 1)")
	require.Contains(t, viewer.run("cluster status"), "strandline tier resume")
	require.NotContains(t, viewer.run("tier status -o json"), "payroll")

	require.Zero(t, d.Node(3).Stop())
	d.Node(3).Set("remote.backup.credentials.enable", "true")
	d.Start(3)
	admin.awaitHealth()
	require.Zero(t, d.Node(3).Stop())
	require.Zero(t, leftOut(), "the last setting of a broker that is down counts")
}

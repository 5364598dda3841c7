package migration

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// As on Amazon MSK, this Kafka allows everyone, and its administrator is no super user.
func TestAGrantKeepsKafkasAdministratorIn(t *testing.T) {
	t.Parallel()
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	plain, secured, controller := kit.FreeAddr(t), kit.FreeAddr(t), kit.FreeAddr(t)
	listeners := "PLAINTEXT://" + plain + ",SASL_PLAINTEXT://" + secured
	kafka := kit.NewKafka(t, t.TempDir(), "256M", map[string]string{
		"listeners":                      listeners + ",CONTROLLER://" + controller,
		"advertised.listeners":           listeners,
		"controller.quorum.voters":       "1@" + controller,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                    "User:ANONYMOUS",
		"allow.everyone.if.no.acl.found": "true",
		"sasl.enabled.mechanisms":        "PLAIN",

		"listener.name.sasl_plaintext.plain.sasl.jaas.config": module + `user_admin="pw";`,
	})
	kafka.Addr = plain
	kafka.Start()
	login := filepath.Join(t.TempDir(), "admin.properties")
	settings := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=pw"
	require.NoError(t, os.WriteFile(login, []byte(settings), 0o600))
	run := func(line string) (string, error) {
		args := append(strings.Fields(line), "-b", secured, "--command-config", login, "--timeout", "60s")
		out, err := exec.Command(kit.Binary(t), args...).CombinedOutput()
		return string(out), err
	}
	does := func(line string) string {
		out, err := run(line)
		require.NoError(t, err, out)
		return out
	}
	awaitList := func(text string, listed bool) {
		kit.Eventually(t, waitTimeout, "the broker has applied the change", func() bool {
			out, _ := run("acl list")
			return strings.Contains(out, text) == listed
		})
	}
	const forMirror = " --principal mirror --operation Describe,DescribeConfigs --cluster --group *"

	out, err := run("acl grant" + forMirror)
	require.Error(t, err, out)
	require.Contains(t, out, "--allow-lockout")
	require.NotContains(t, does("acl list"), "User:mirror")

	require.Contains(t, does("acl grant --principal admin --operation All --cluster"), "undoes it")
	awaitList("User:admin", true)
	does("acl grant" + forMirror)
	does("acl revoke" + forMirror)
	does("acl revoke --principal admin --all")
	awaitList("User:admin", false)

	require.NotContains(t, does("acl grant --allow-lockout"+forMirror), "undoes it")
	awaitList("CLUSTER_AUTHORIZATION_FAILED", true)
}

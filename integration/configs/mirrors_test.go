package configs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/msk"
	"strandline/metadata/config"
)

var mirrorRows = map[string]func(*testing.T){
	config.MirrorIAMHostsKey: iamNeeds(config.MirrorIAMHostsKey),
	config.MirrorIAMRolesKey: iamNeeds(config.MirrorIAMRolesKey),
}

// iamNeeds is the row of a key without which a mirror does not assume a role. integration/mirror has the whole copy.
func iamNeeds(key string) func(*testing.T) {
	return func(t *testing.T) {
		account := msk.NewAccount(t, "broker")
		file := filepath.Join(t.TempDir(), "msk.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsRoleArn=\"" +
			msk.Role + "\";"
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		refusal := func(more map[string]string) string {
			s := kit.New(t, t.TempDir(),
				quick(map[string]string{config.MirrorIAMHostsKey: "127.0.0.1", config.MirrorIAMRolesKey: msk.Role}, more))
			s.Env(account.Env("broker")...)
			s.MustStart()
			_, stderr, _ := s.CLI("", "mirror", "create", "old", "--source", kit.FreeAddr(t), "--source-config", file)
			return stderr
		}
		require.Contains(t, refusal(map[string]string{key: "-"}), key+" does not list")
		require.Zero(t, account.Issued())
		require.Contains(t, refusal(nil), "no broker answers")
		require.Equal(t, 1, account.Issued())
	}
}

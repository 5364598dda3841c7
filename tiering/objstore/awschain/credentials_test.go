package awschain

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/s3proto"
)

func TestRenewedKeysAreRead(t *testing.T) {
	file := t.TempDir() + "/credentials"
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_PROFILE", "broker")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	const start = "[broker]\naws_access_key_id=id\n"
	synctest.Test(t, func(t *testing.T) {
		require.NoError(t, os.WriteFile(file, []byte(start+"aws_secret_access_key=old"), 0o600))
		session, err := s3proto.NewSession(httpstore.Config{Bucket: "bucket", Region: "eu-west-1"})
		require.NoError(t, err)
		cfg, err := Load(t.Context(), session)
		require.NoError(t, err)
		for _, step := range []struct{ content, want string }{
			{"", "old"},
			{start, "old"},
			{start + "aws_secret_access_key=new", "new"},
			{start + "aws_secret_access_key=newer", "newer"},
		} {
			require.NoError(t, os.WriteFile(file, []byte(step.content), 0o600))
			time.Sleep(rereadInterval)
			keys, err := cfg.Credentials.Retrieve(t.Context())
			require.NoError(t, err)
			require.Equal(t, step.want, keys.SecretAccessKey)
		}
	})
}

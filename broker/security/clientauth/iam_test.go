package clientauth

import (
	"errors"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

const iamClasses = "software.amazon.msk.auth.iam."

func iamSettings(key, value string) map[string]string {
	settings := map[string]string{
		"security.protocol":                  "SASL_PLAINTEXT",
		"sasl.mechanism":                     "AWS_MSK_IAM",
		"sasl.jaas.config":                   iamClasses + "IAMLoginModule required;",
		"sasl.client.callback.handler.class": iamClasses + "IAMClientCallbackHandler",
	}
	settings[key] = value
	return settings
}

func TestIAMSettingsThatCannotWork(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"sasl.mechanism", "PLAIN", "set sasl.mechanism=AWS_MSK_IAM"},
		{"sasl.mechanism", "IAM", "OAUTHBEARER, AWS_MSK_IAM"},
		{
			"sasl.login.callback.handler.class", iamClasses + "IAMOAuthBearerLoginCallbackHandler",
			"set sasl.mechanism=AWS_MSK_IAM",
		},
		{"sasl.client.callback.handler.class", "com.example.Handler", "cannot run Java classes"},
		{"sasl.jaas.config", "a.ScramLoginModule required;", "needs the login module"},
	} {
		_, err := Parse(iamSettings(c.key, c.value))
		require.ErrorContains(t, err, c.want)
	}
}

func TestRefusedIAMLoginsShowNoSecret(t *testing.T) {
	s, err := Parse(iamSettings("sasl.mechanism", "aws_msk_iam"))
	require.NoError(t, err)
	const token = "s3cr3t/+="
	refusal := func(reason string) *RefusedError {
		return s.loginError("a:9098", []byte(`{"x-amz-security-token":"`+token+`","x-amz-signature":"5ec2e7"}`),
			errors.New(reason))
	}
	for _, quoted := range []string{token, url.QueryEscape(token), "5ec2e7"} {
		require.NotContains(t, refusal("bad "+quoted).Error(), quoted)
	}
	denied := refusal("[1]: Access denied")
	require.ErrorContains(t, denied, "Access denied; check that the AWS credentials")
	require.False(t, denied.Temporary)
	require.True(t, refusal("[1]: Too many connects").Temporary)
}

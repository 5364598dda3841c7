package configfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/jaas"
	"strandline/metadata/config"
)

func TestBackslashesAreReadAsInAPropertiesFile(t *testing.T) {
	for value, want := range map[string]string{
		"a,\\\n \t b":        "a,b",
		"a,\\\r\n  b,\\\r c": "a,b,c",
		`a, \ b`:             "a,  b",
		"a\\\\\n b":          "a\\\n b",
		"a\\\\\\\n b":        `a\b`,
		"a\n b":              "a\n b",
		`a\`:                 "a",
		`\t\n\r\f\b\:\=\"\é`: "\t\n\r\fb:=\"é",
		`CN=a\\,b\\n`:        `CN=a\,b\n`,
		`\u00e9\uD83D\ude00`: "é😀",
		`\\u00e9 \user`:      `\u00e9 \user`,
		`${file:/a\b:c}\;`:   `${file:/a\b:c};`,
	} {
		require.Equal(t, want, readBackslashes("super.users", value), "%q", value)
	}
	for _, key := range []string{
		"ssl.keystore.key", "ssl.truststore.certificates", "listener.name.a.ssl.keystore.certificate.chain",
	} {
		require.Equal(t, "A\nB C", readBackslashes(key, "A\\nB \\\n  C"), key)
	}
}

func TestPasswordsAndPathsKeepTheirBackslashes(t *testing.T) {
	const value = "file:///a\\tb\\\\c\\\n d\\"
	for _, key := range []string{
		"ssl.key.password", "listener.name.a.ssl.keystore.password", "remote.store.secret.access.key", "admin.token",
		"listener.name.a.oauthbearer.sasl.oauthbearer.client.credentials.client.secret",
		"log.dirs", "metadata.log.dir", "sasl.jaas.file", "listener.name.a.ssl.truststore.location",
		"config.providers.file.param.allowed.paths",
	} {
		require.Equal(t, value[7:], readBackslashes(key, value[7:]), key)
	}
	require.Equal(t, value, readBackslashes("sasl.oauthbearer.jwks.endpoint.url", value))
	require.Equal(t, "https://a", readBackslashes("sasl.oauthbearer.jwks.endpoint.url", `https\://a`))
}

func TestKeysThatKafkaLacksKeepTheirBackslashes(t *testing.T) {
	require.Equal(t, `^\w+\.v\d+$`, readBackslashes("topic.policy.name.pattern", `^\w+\.v\d+$`))
}

func TestJAASTextKeepsItsPasswords(t *testing.T) {
	for options, want := range map[string][2]string{
		`\ a="1" \ b="2"`:                      {"1", "2"},
		"\\\n  a=\"1\" \\\n  b=\"2\\\n  3\"":   {"1", "23"},
		"\n  a=\"1\"\n  b=\"2\"":               {"1", "2"},
		`\na="1"\tb\="2"`:                      {"1", "2"},
		`\ a="1\\n\"" \ b='2\\ "'`:             {`1\n"`, `2\ "`},
		`a=1\n \ b= \2\\`:                      {`1\n`, `\2\\`},
		`a= \ "1" b=\"it's\"`:                  {"1", "it's"},
		`a=\"'1\\\"\" \ b=\"2\\\\'\"`:          {`'1"`, `2\'`},
		`/* ann's */ \ a="1" \ b='2\\n'`:       {"1", `2\n`},
		"a=\"//\" \\ // \\n b=3\n b=\"2\\\\\"": {"//", `2\`},
	} {
		modules, err := jaas.Parse(readBackslashes("listener.name.a.plain.sasl.jaas.config", "M required "+options+";"))
		require.NoError(t, err, options)
		require.Equal(t, map[string]string{"a": want[0], "b": want[1]}, modules[0].Options, options)
	}
}

func TestDevWarnsOfEachValueThatBackslashesChange(t *testing.T) {
	b, warnings, set, err := Parse(Sources{Dev: &laptop, Environ: []string{
		"KAFKA_LISTENERS=A://localhost:1, \\ B://localhost:2",
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=A:SASL_PLAINTEXT,\\\n  B:PLAINTEXT\n",
		"KAFKA_SASL_ENABLED_MECHANISMS= PLAIN\n",
		`KAFKA_LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG=M required \ user_a="hunter2";`,
		`KAFKA_ADMIN_TOKEN=hunter2\hunter2\hunter2`,
		`STRANDLINE_BROKER_RACK=a\b`,
	}})
	require.NoError(t, err)
	require.Equal(t, "A://localhost:1,B://localhost:2", addresses(b.Listeners))
	require.Equal(t, `M required  user_a="hunter2";`, b.SASL.Listeners["A"].Mechanisms[config.Plain].JAAS)
	require.Equal(t, `a\b`, set["broker.rack"].Value)
	text := warningText(warnings)
	for _, name := range []string{"LISTENERS", "CFG_LISTENER_SECURITY_PROTOCOL_MAP", "LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG"} {
		require.Contains(t, text, "KAFKA_"+name+" has backslashes")
	}
	require.NotRegexp(t, "hunter2|MECHANISMS|TOKEN|RACK", text)
}

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/cmd/strandline/consume"
	"strandline/cmd/strandline/produce"
	"strandline/cmd/strandline/topic"
	"strandline/integration/saved"
)

// resolved is a command whose settings are merged. It has not connected.
type resolved struct {
	*client.Flags
	cmd      *cobra.Command
	warnings string
	err      error
}

func resolveWith(t *testing.T, command func(*client.Flags) *cobra.Command, file string, args ...string) resolved {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(name, []byte(file), 0o600))
	var stderr strings.Builder
	c := &client.Flags{}
	cmd := command(c)
	cmd.SetErr(&stderr)
	require.NoError(t, cmd.ParseFlags(append(args, "--command-config", name)))
	err := cmd.PersistentPreRunE(cmd, nil)
	return resolved{c, cmd, stderr.String(), err}
}

func unsetenv(t *testing.T, variables ...string) {
	t.Helper()
	for _, variable := range variables {
		t.Setenv(variable, "") // restores it after the test
		require.NoError(t, os.Unsetenv(variable))
	}
}

func TestEmptyVariableDoesNotDeleteOnTheDefaultCluster(t *testing.T) {
	newDelete := func(c *client.Flags) *cobra.Command {
		cmd := topic.Command(c)
		cmd.Use = "delete"
		return cmd
	}
	for _, variable := range []string{client.BootstrapEnv, client.AdminEnv} {
		unsetenv(t, client.BootstrapEnv, client.AdminEnv)
		t.Setenv(variable, "")
		require.ErrorContains(t, resolveWith(t, newDelete, "").err, variable+" is set but empty")
		require.NoError(t, resolveWith(t, newDelete, "bootstrap.servers=a:1").err)
		require.NoError(t, resolveWith(t, newDelete, "", "-b", "a:1").err)
		require.Equal(t, []string{client.DefaultBootstrap}, resolveWith(t, topic.Command, "").Seeds,
			"other commands take it as unset")
	}
}

// discards matches names, so renaming a command must not drop its protection.
func TestCommandsThatDiscardData(t *testing.T) {
	var got []string
	for _, parent := range newRootCommand().Commands() {
		for _, cmd := range parent.Commands() {
			if client.IsDestructive(cmd) {
				got = append(got, parent.Name()+" "+cmd.Name())
			}
		}
	}
	require.ElementsMatch(t, []string{
		"cluster drain", "cluster elect", "cluster forget", "cluster remove-voter", "group alter", "group delete",
		"group delete-offsets",
		"group reset-offsets", "topic alter", "topic delete", "topic trim", "txn abort", "user delete", "acl revoke",
		"schema delete", "topic erase",
		"mirror alter", "mirror delete", "mirror failover", "mirror promote",
	}, got)
}

func TestAddressFlagsTakeOneValue(t *testing.T) {
	parse := func(line string) error {
		cmd, flags, err := newRootCommand().Find(strings.Fields(line))
		require.NoError(t, err)
		return cmd.ParseFlags(flags)
	}
	require.NoError(t, parse("topic list -b a:1 --bootstrap-server a:1"))
	for _, line := range []string{
		"topic list -b a:1 -b b:2", "tier ls --admin http://a:1 --admin http://b:2",
		"health --admin http://a:1 --admin http://b:2",
	} {
		require.ErrorContains(t, parse(line), "already given", line)
	}
}

func TestCommandConfigsAreMerged(t *testing.T) {
	first := filepath.Join(t.TempDir(), "first.properties")
	require.NoError(t,
		os.WriteFile(first, []byte("bootstrap.servers=a:1\ndefault.api.timeout.ms=1000\nretries=3"), 0o600))
	r := resolveWith(t, topic.Command, "default.api.timeout.ms=2000", "--command-config", first)
	require.NoError(t, r.err)
	require.Equal(t, []string{"a:1"}, r.Seeds)
	require.Equal(t, 2*time.Second, r.Timeout)
	require.Contains(t, r.warnings, first+": no effect on this command: retries")

	r = resolveWith(t, topic.Command, "bootstrap.servers=b:2", "--command-config", first)
	require.Equal(t, []string{"b:2"}, r.Seeds)
	require.Contains(t, r.warnings, "overrides that of "+first)
}

func TestBootstrapPrecedence(t *testing.T) {
	unsetenv(t, client.BootstrapEnv, client.AdminEnv)
	require.Equal(t, []string{client.DefaultBootstrap}, resolveWith(t, topic.Command, "").Seeds)
	t.Setenv(client.BootstrapEnv, "env:1")
	require.Equal(t, []string{"env:1"}, resolveWith(t, topic.Command, "client.id=x").Seeds)
	require.Equal(t, []string{"flag:1"}, resolveWith(t, topic.Command, "bootstrap.servers=a:1", "-b", "flag:1").Seeds)
	for _, text := range []string{
		"bootstrap.servers=a:1,b:2", "# prod\nbootstrap.servers : a:1, b:2 \n", "bootstrap.servers a:1,\\\n  b:2\n",
		`bootstrap.servers="a:1,b:2"`, `bootstrap.servers=PLAINTEXT\://a\:1,b\:2`,
		"metadata.broker.list=a:1,b:2\nsecurity.protocol=plaintext",
	} {
		for _, file := range saved.Forms(text) {
			r := resolveWith(t, topic.Command, file)
			require.NoError(t, r.err, "%q", file)
			require.Equal(t, []string{"a:1", "b:2"}, r.Seeds, "%q", file)
			require.Empty(t, r.warnings)
		}
	}
}

func TestCommandConfigRefusals(t *testing.T) {
	for file, want := range map[string]string{
		"bootstrap.server=a:1":                                             "did you mean bootstrap.servers?",
		"KAFKA_BOOTSTRAP_SERVERS=a:1":                                      "unknown key KAFKA_BOOTSTRAP_SERVERS",
		`{"bootstrap.servers": "a:1"}`:                                     "unknown key",
		"endpoint=far:9092":                                                "unknown key endpoint",
		"10.0.0.1:9092":                                                    "name the cluster",
		"PLAINTEXT://far:9092":                                             "name the cluster",
		"client.id=x;bootstrap.servers=a:1":                                "part of the value of client.id",
		"client.id=C:\\\nbootstrap.servers=a:1":                            "part of the value of client.id",
		"bootstrap.servers=“a:1”":                                          "host:port",
		"bootstrap.servers=":                                               "host:port",
		"bootstrap.servers=SSL://a:1":                                      "PLAINTEXT",
		"\uFEFFsecurity.protocol: SASL_SSL":                                "sasl.mechanism is missing",
		"securty.protocol=SSL":                                             "did you mean security.protocol?",
		"consumer.ssl.key.password=hunter2":                                "consumer.ssl.key.password",
		"request.timeout.ms=5s":                                            "whole number",
		"sasl.jaas.config=hunter2":                                         "security.protocol is not",
		"security.protocol=TLS":                                            "want one of",
		"security.protocol=SSL\nssl.key.location=/nowhere":                 "ssl.key.location",
		"security.protocol=SSL\nssl.crl.location=a":                        "ssl.crl.location",
		"security.protocol=SSL\nenable.ssl.certificate.verification=false": "always verified",
		"security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI":                "GSSAPI",
		"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.mechanisms=SCRAM-SHA-256":                "remove one",
		"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=M required password=hunter2": "semicolon",
	} {
		r := resolveWith(t, consume.Command, file)
		require.ErrorContains(t, r.err, want, file)
		require.NotContains(t, r.err.Error()+r.warnings, "hunter2")
	}
}

func TestCommandConfigWarnsOfUnusedKeys(t *testing.T) {
	for file, key := range map[string]string{
		"group.id=g\nenable.auto.commit=false":                  "group.id",
		"bootstrap.servers=a:1\nbootstrap.servers=b:2":          "more than once",
		"auto.offset.reset=none":                                "auto.offset.reset",
		"auto.offset.reset=by_duration:PT1H":                    "auto.offset.reset",
		"ssl.endpoint.identification.algorithm=":                "ssl.endpoint",
		"security.protocol=PLAINTEXT\nsasl.jaas.config=hunter2": "sasl.jaas.config",
	} {
		r := resolveWith(t, consume.Command, file)
		require.NoError(t, r.err, file)
		require.Contains(t, r.warnings, key)
		require.NotContains(t, r.warnings, "hunter2")
		require.Empty(t, r.cmd.Flag("group").Value.String())
	}
}

func TestCommandConfigTakesEffect(t *testing.T) {
	const file = "client.id=me\nlinger.ms=7\nacks=1\ncompression.type=zstd\ngroup.id=g\nauto.offset.reset=latest\ndefault.api.timeout.ms=4000\nlingr.ms=1\nretries=3"
	r := resolveWith(t, produce.Command, file, "--acks", "0")
	require.NoError(t, r.err)
	require.Equal(t, "0", r.cmd.Flag("acks").Value.String())
	require.Equal(t, "zstd", r.cmd.Flag("compression").Value.String())
	require.Equal(t, 4*time.Second, r.Timeout)
	require.Contains(t, r.warnings, "unknown key lingr.ms (did you mean linger.ms?)")
	require.Contains(t, r.warnings, "no effect on this command: retries")
	_, conn, err := r.Connect(t.Context()) // dials only for a request
	require.NoError(t, err)
	defer conn.Shutdown()
	require.Equal(t, "me", conn.OptValue(kgo.ClientID))
	require.Equal(t, 7*time.Millisecond, conn.OptValue(kgo.ProducerLinger))

	r = resolveWith(t, consume.Command, file, "--timeout", "1s")
	require.Equal(t, "g", r.cmd.Flag("group").Value.String())
	require.Contains(t, r.warnings, "joining group g")
	require.Equal(t, "latest", r.cmd.Flag("offset").Value.String())
	require.Equal(t, time.Second, r.Timeout)
}

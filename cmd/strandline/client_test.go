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
)

// resolved is a command whose settings are merged. It has not connected.
type resolved struct {
	*clientFlags
	cmd      *cobra.Command
	warnings string
	err      error
}

func resolveWith(t *testing.T, command func(*clientFlags) *cobra.Command, file string, args ...string) resolved {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(name, []byte(file), 0o600))
	var stderr strings.Builder
	c := &clientFlags{}
	cmd := command(c)
	cmd.SetErr(&stderr)
	require.NoError(t, cmd.ParseFlags(append(args, "--command-config", name)))
	err := c.resolve(cmd)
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
	newDelete := func(c *clientFlags) *cobra.Command {
		cmd := newTopic(c)
		cmd.Use = "delete"
		return cmd
	}
	for _, variable := range []string{bootstrapEnv, adminEnv} {
		unsetenv(t, bootstrapEnv, adminEnv)
		t.Setenv(variable, "")
		require.ErrorContains(t, resolveWith(t, newDelete, "").err, variable+" is set but empty")
		require.NoError(t, resolveWith(t, newDelete, "bootstrap.servers=a:1").err)
		require.NoError(t, resolveWith(t, newDelete, "", "-b", "a:1").err)
		require.Equal(t, []string{defaultBootstrap}, resolveWith(t, newTopic, "").seeds, "other commands take it as unset")
	}
}

// discards matches names, so renaming a command must not drop its protection.
func TestCommandsThatDiscardData(t *testing.T) {
	var got []string
	for _, parent := range newRoot().Commands() {
		for _, cmd := range parent.Commands() {
			if discards(cmd) {
				got = append(got, parent.Name()+" "+cmd.Name())
			}
		}
	}
	require.ElementsMatch(t, []string{
		"cluster elect", "cluster forget", "cluster remove-voter", "group delete", "group delete-offsets",
		"group reset-offsets", "topic alter", "topic delete", "txn abort",
	}, got)
}

func TestAddressFlagsTakeOneValue(t *testing.T) {
	parse := func(line string) error {
		cmd, flags, err := newRoot().Find(strings.Fields(line))
		require.NoError(t, err)
		return cmd.ParseFlags(flags)
	}
	require.NoError(t, parse("topic list -b a:1 --bootstrap-server a:1"))
	for _, line := range []string{"topic list -b a:1 -b b:2", "tier ls --admin http://a:1 --admin http://b:2", "health --admin http://a:1 --admin http://b:2"} {
		require.ErrorContains(t, parse(line), "already given", line)
	}
}

func TestCommandConfigsAreMerged(t *testing.T) {
	first := filepath.Join(t.TempDir(), "first.properties")
	require.NoError(t, os.WriteFile(first, []byte("bootstrap.servers=a:1\ndefault.api.timeout.ms=1000\nretries=3"), 0o600))
	r := resolveWith(t, newTopic, "default.api.timeout.ms=2000", "--command-config", first)
	require.NoError(t, r.err)
	require.Equal(t, []string{"a:1"}, r.seeds)
	require.Equal(t, 2*time.Second, r.timeout)
	require.Contains(t, r.warnings, first+": no effect on this command: retries")

	r = resolveWith(t, newTopic, "bootstrap.servers=b:2", "--command-config", first)
	require.Equal(t, []string{"b:2"}, r.seeds)
	require.Contains(t, r.warnings, "overrides that of "+first)
}

func TestBootstrapPrecedence(t *testing.T) {
	unsetenv(t, bootstrapEnv, adminEnv)
	require.Equal(t, []string{defaultBootstrap}, resolveWith(t, newTopic, "").seeds)
	t.Setenv(bootstrapEnv, "env:1")
	require.Equal(t, []string{"env:1"}, resolveWith(t, newTopic, "client.id=x").seeds)
	require.Equal(t, []string{"flag:1"}, resolveWith(t, newTopic, "bootstrap.servers=a:1", "-b", "flag:1").seeds)
	for _, text := range []string{
		"bootstrap.servers=a:1,b:2", "# prod\nbootstrap.servers : a:1, b:2 \n", "bootstrap.servers a:1,\\\n  b:2\n",
		`bootstrap.servers="a:1,b:2"`, `bootstrap.servers=PLAINTEXT\://a\:1,b\:2`, "metadata.broker.list=a:1,b:2\nsecurity.protocol=plaintext",
	} {
		for _, file := range savedForms(text) {
			r := resolveWith(t, newTopic, file)
			require.NoError(t, r.err, "%q", file)
			require.Equal(t, []string{"a:1", "b:2"}, r.seeds, "%q", file)
			require.Empty(t, r.warnings)
		}
	}
}

func TestCommandConfigRefusals(t *testing.T) {
	for file, want := range map[string]string{
		"bootstrap.server=a:1":                  "did you mean bootstrap.servers?",
		"KAFKA_BOOTSTRAP_SERVERS=a:1":           "unknown key KAFKA_BOOTSTRAP_SERVERS",
		`{"bootstrap.servers": "a:1"}`:          "unknown key",
		"endpoint=far:9092":                     "unknown key endpoint",
		"10.0.0.1:9092":                         "name the cluster",
		"PLAINTEXT://far:9092":                  "name the cluster",
		"client.id=x;bootstrap.servers=a:1":     "part of the value of client.id",
		"client.id=C:\\\nbootstrap.servers=a:1": "part of the value of client.id",
		"bootstrap.servers=“a:1”":               "host:port",
		"bootstrap.servers=":                    "host:port",
		"bootstrap.servers=SSL://a:1":           "PLAINTEXT",
		"\uFEFFsecurity.protocol: SASL_SSL":     "only PLAINTEXT",
		"securty.protocol=SSL":                  "only PLAINTEXT",
		"consumer.ssl.key.password=hunter2":     "consumer.ssl.key.password",
		"request.timeout.ms=5s":                 "whole number",
		"sasl.jaas.config=hunter2":              "only PLAINTEXT",
	} {
		r := resolveWith(t, newConsume, file)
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
		r := resolveWith(t, newConsume, file)
		require.NoError(t, r.err, file)
		require.Contains(t, r.warnings, key)
		require.NotContains(t, r.warnings, "hunter2")
		require.Empty(t, r.cmd.Flag("group").Value.String())
	}
}

func TestCommandConfigTakesEffect(t *testing.T) {
	const file = "client.id=me\nlinger.ms=7\nacks=1\ncompression.type=zstd\ngroup.id=g\nauto.offset.reset=latest\ndefault.api.timeout.ms=4000\nlingr.ms=1\nretries=3"
	r := resolveWith(t, newProduce, file, "--acks", "0")
	require.NoError(t, r.err)
	require.Equal(t, "0", r.cmd.Flag("acks").Value.String())
	require.Equal(t, "zstd", r.cmd.Flag("compression").Value.String())
	require.Equal(t, 4*time.Second, r.timeout)
	require.Contains(t, r.warnings, "unknown key lingr.ms (did you mean linger.ms?)")
	require.Contains(t, r.warnings, "no effect on this command: retries")
	_, conn, err := r.connect(t.Context()) // dials only for a request
	require.NoError(t, err)
	defer conn.close()
	require.Equal(t, "me", conn.OptValue(kgo.ClientID))
	require.Equal(t, 7*time.Millisecond, conn.OptValue(kgo.ProducerLinger))

	r = resolveWith(t, newConsume, file, "--timeout", "1s")
	require.Equal(t, "g", r.cmd.Flag("group").Value.String())
	require.Contains(t, r.warnings, "joining group g")
	require.Equal(t, "latest", r.cmd.Flag("offset").Value.String())
	require.Equal(t, time.Second, r.timeout)
}

func TestAdminAddressOfARemoteBroker(t *testing.T) {
	for listeners, want := range map[string]string{
		"http://0.0.0.0:7": "http://far:7", "http://[::]:7": "http://far:7", "http://:7": "http://far:7", "http://localhost:7,http://other:8/": "http://other:8",
	} {
		got, err := chooseAdmin(listeners, "far", false)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for listeners, want := range map[string]string{
		"": "no admin listener", "http://localhost:7": "loopback only", "http://[::1]:7": "loopback only", "http://far:0": "does not report the port",
	} {
		_, err := chooseAdmin(listeners, "far", false)
		require.ErrorContains(t, err, want)
	}
}

func TestATimeInSecondsGetsAWarning(t *testing.T) {
	var stderr strings.Builder
	c := &clientFlags{stderr: &stderr}
	for _, value := range []string{"@1900000000000", "@0", "1900000000", "@1900000000"} {
		require.Empty(t, stderr.String())
		_, err := c.parsePosition("--to", value)
		require.NoError(t, err)
	}
	require.Contains(t, stderr.String(), "give @1900000000000")
}

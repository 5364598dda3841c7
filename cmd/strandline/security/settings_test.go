package security

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/configfile"
	"strandline/admin/doctor"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

var production = strings.Fields(`--node 1=a --node 2=b --node 3=c --rack 1=x --rack 2=y --rack 3=zoné
	--node-dir /etc/strandline --data-dir /var/lib/strandline --expose-admin --store s3://b/p
	--set remote.store.region=us-east-1 --set log.retention.ms=30d --set offsets.retention.minutes=30d`)

// parseNodeFile reads a node's file as the server does, which must have no warning.
func parseNodeFile(t *testing.T, dir, folder string, environ ...string) config.Broker {
	t.Helper()
	b, warnings, _, err := configfile.Parse(configfile.Sources{
		Files:   []string{filepath.Join(dir, folder, serverFile)},
		Environ: environ,
	})
	require.NoError(t, err)
	require.Empty(t, warnings)
	return b
}

func TestCompleteFilesHaveNoRisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	require.NoError(t, run(append(production, dir)...))
	require.NoError(t, run(append(production, dir)...), "the same command again")
	require.NoError(t, run(dir, "--node", "4=d", "--rack", "4=x"))
	var facts doctor.Facts
	for i, rack := range []string{"x", "y", "zoné", "x"} {
		b := parseNodeFile(t, dir, node{id: i + 1}.folder())
		for key, want := range map[string]string{
			"broker.rack":                         rack,
			"log.dirs":                            "/var/lib/strandline/logs",
			"ssl.keystore.location":               "/etc/strandline/node.pem",
			"admin.listeners":                     "https://:9644",
			"console.enable":                      "true",
			"offsets.retention.minutes":           "43200",
			"log.remote.storage.compacted.enable": "",
			"remote.backup.credentials.enable":    "",
		} {
			require.Equal(t, want, b.Static[key], key)
		}
		require.Equal(t, 24*time.Hour, b.TierRecoveryWindow)
		facts.Nodes = append(facts.Nodes, doctor.Node{
			ID:     cluster.BrokerID(b.NodeID),
			Broker: true,
			Rack:   rack,
			Config: &config.Layers{Static: b.Static},
		})
	}
	require.Empty(t, doctor.Examine(&facts, nil).Findings)

	before := contents(t, dir)
	require.NoError(t, os.Remove(filepath.Join(dir, "node-3", serverFile)))
	require.NoError(t, run(dir, "--node", "3=c"))
	require.Equal(t, before, contents(t, dir), "a lost file returns as it was")
}

func TestSetReplacesALine(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	require.NoError(t, run(dir, "--store=s3://b/p", "--set=remote.recovery.window.ms=1h",
		"--set=remote.backup.credentials.enable=true", "--set=super.users=User:admin;User:ops",
		"--set=config.providers=env", "--set=admin.token=${env:TOKEN}",
		"--set=config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"))
	b := parseNodeFile(t, dir, "node-1", "TOKEN=t")
	require.Equal(t, time.Hour, b.TierRecoveryWindow)
	require.Equal(t, []string{"User:admin", "User:CN=admin", "User:ops"}, b.SuperUsers)
	require.Equal(t, "true", b.Static["remote.backup.credentials.enable"])
	require.Equal(t, "t", b.AdminToken)
}

func TestSetAddsPrincipals(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	args := []string{dir, "--set=super.users=User:bob", "--set=node.principals=User:CN=old", "--set=admin.principals="}
	require.NoError(t, run(args...))
	require.NoError(t, run(append(args, "--node=2=b")...))
	for _, folder := range []string{"node-1", "node-2"} {
		keys := parseNodeFile(t, dir, folder).Static
		require.Equal(t, "User:admin;User:CN=admin;User:bob", keys["super.users"])
		require.Equal(t, "User:CN=strandline-node;User:CN=old", keys["node.principals"])
		require.Equal(t, "User:CN=admin;User:CN=prometheus", keys["admin.principals"])
	}
}

// A key that is added to the template needs a rule, or --set could silently break the files.
func TestEveryKeyOfTheTemplateHasARuleForSet(t *testing.T) {
	for line := range strings.Lines(serverTemplate) {
		key, _, found := strings.Cut(line, "=")
		if !found || strings.HasPrefix(key, "#") {
			continue
		}
		_, _, err := parseSet(key + "=x")
		require.True(t, err != nil || slices.Contains(slices.Concat(principalKeys, adminListenerKeys), key), key)
	}
}

func TestNodesOfOneMachineGetTheirOwnDirectories(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	require.NoError(t, run(dir, "--node=1=localhost", "--node=2=127.0.0.1:9095", "--data-dir=/data"))
	require.Equal(t, "/data/node-2/logs", parseNodeFile(t, dir, "node-2").Static["log.dirs"])
}

func TestWrongSettingsWriteNothing(t *testing.T) {
	const secret = "hunter2"
	for flag, want := range map[string]string{
		"--set=remote.store.secret.access.key=" + secret:          "no flag takes a secret",
		"--set=listener.name.client.ssl.key.password=" + secret:   "no flag takes a secret",
		"--set=remote.store.endpoint=http://me:" + secret + "@s3": "no flag takes a secret",
		"--store=azblob://account/container/prefix?sig=" + secret: "no flag takes a secret",
		"--set=" + secret:                             "want KEY=VALUE",
		"--set=admin.token=${env:TOKEN}":              "config.providers does not list it",
		"--set=log.retension.ms=5":                    "log.retention.ms",
		"--set=num.partitions=many":                   "would not start",
		"--set=offsets.retention.minutes=1s":          "whole minutes",
		"--set=authorizer.class.name=":                "depend on that key",
		"--set=ssl.keystore.location=/other.pem":      "depend on that key",
		"--set=sasl.enabled.mechanisms=SCRAM-SHA-256": "include SCRAM-SHA-512",
		"--set=node.id=4":                             "comes from --node",
		"--store=bucket":                              "would not start",
		"--data-dir=data":                             "absolute",
		"--rack=x":                                    "want ID=NAME",
		"--rack=3=x":                                  "there is no --node 3",
		"--rack=1=x":                                  "add --rack 2=NAME",
	} {
		dir := filepath.Join(t.TempDir(), "security")
		err := run(dir, "--node=1=a", "--node=2=b", flag)
		require.ErrorContains(t, err, want, flag)
		require.NotContains(t, err.Error(), secret)
		require.NoDirExists(t, dir)
	}
}

func TestRiskySettingsWarn(t *testing.T) {
	for flags, want := range map[string]string{
		"--set=admin.listeners=https://:9700":                                                  "--set admin.listeners replaces",
		"--set=min.insync.replicas=5":                                                          "is 5, and new topics get 2 replicas",
		"--set=min.insync.replicas=2":                                                          "is 2, and new topics get 2 replicas",
		"--node=3=c --rack=1=x --rack=2=y --rack=3=x":                                          "voters 1 and 3 are both in rack x",
		"--node=3=c --rack=1=x --rack=2=y --rack=3=z":                                          "",
		"--set=min.insync.replicas=1":                                                          "",
		"--node=3=c --set=min.insync.replicas=2":                                               "",
		"--node=3=c --node=4=d --set=min.insync.replicas=3":                                    "is 3, and new topics get 3 replicas",
		"--node=3=c --node=4=d --set=min.insync.replicas=3 --set=default.replication.factor=4": "",
	} {
		var stdout, stderr strings.Builder
		cmd := Command()
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		cmd.SetArgs(append(strings.Fields("init --node=1=a --node=2=b "+flags), filepath.Join(t.TempDir(), "security")))
		require.NoError(t, cmd.Execute())
		require.Contains(t, stderr.String(), want, flags)
		require.Equal(t, want == "", stderr.Len() == 0, flags)
	}
}

func TestALaterRunCannotContradictTheFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	require.NoError(t, run(append(production, dir)...))
	before := contents(t, dir)
	for flags, want := range map[string]string{
		"--node=4=d": "add --rack 4=NAME",
		"--node=4=d --rack=4=x --store=s3://b/other":   "add the line set.remote.store.url=s3://b/other ",
		"--node=4=d --rack=4=x --set=num.partitions=6": "add the line set.num.partitions=6 ",
		"--node=1=a --rack=1=y":                        "does not have broker.rack=y",
		"--node=1=a --data-dir=/data":                  "does not have metadata.log.dir=/data/metadata",
	} {
		require.ErrorContains(t, run(append(strings.Fields(flags), dir)...), want)
		require.Equal(t, before, contents(t, dir), flags)
	}
	withLine := before[clusterFile] + "set.num.partitions=6\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, clusterFile), []byte(withLine), 0o600))
	require.NoError(t, run(dir, "--node=4=d", "--rack=4=x", "--set=num.partitions=6"))
	require.Equal(t, "6", parseNodeFile(t, dir, "node-4").Static["num.partitions"])
}

func TestSetSaysWhatAUnitMeans(t *testing.T) {
	var out strings.Builder
	cmd := Command()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs([]string{"init", t.TempDir(), "--set=log.retention.ms=6m", "--set=offsets.retention.minutes=6m"})
	require.NoError(t, cmd.Execute())
	require.Contains(t, out.String(), "log.retention.ms=6m means 6 min (360000)")
	require.Contains(t, out.String(), "offsets.retention.minutes=6m means 6 minutes (6)")
}

func TestEmptyValuesAndListsOfRacksAreRefused(t *testing.T) {
	for _, flag := range []string{
		"--store=", "--store= ", "--data-dir=", "--node-dir=", "--set=remote.store.url=", "--rack=1=a,", "--rack=1=a,2=b",
	} {
		dir := filepath.Join(t.TempDir(), "security")
		name, _, _ := strings.Cut(flag, "=")
		require.ErrorContains(t, run(dir, flag), name)
		require.NoDirExists(t, dir)
	}
}

func TestOnlyTheFirstRunPicksVotersAcrossRacks(t *testing.T) {
	three := strings.Fields("--node 1=a --node 2=b --node 3=c --rack 1=x --rack 2=x --rack 3=y")
	four := slices.Concat(three, strings.Fields("--node 4=d --rack 4=z"))
	for want, first := range map[string][]string{"1@a:9093,3@c:9093,4@d:9093": four, "1@a:9093,2@b:9093,3@c:9093": three} {
		dir := filepath.Join(t.TempDir(), "security")
		require.NoError(t, run(append(first, dir)...))
		require.NoError(t, run(append(four, dir)...))
		for _, folder := range []string{"node-2", "node-4"} {
			require.Equal(t, want, parseNodeFile(t, dir, folder).Static["controller.quorum.voters"])
		}
	}
}

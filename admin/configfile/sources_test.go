package configfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"strandline/metadata/config"
)

func parseText(t *testing.T, name, text string) (config.Broker, []config.Warning, error) {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	b, warnings, _, err := Parse(Sources{Files: []string{name}})
	return b, warnings, err
}

func warnsOfUnsetMetadataDir(w config.Warning) bool {
	return strings.Contains(w.Text, "metadata.log.dir is not")
}

func TestMetadataInTheWorkingDirectoryGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	_, warnings, _, err := Parse(Sources{Sets: []string{"log.dirs=/a"}})
	require.NoError(t, err)
	require.Empty(t, warnings, "a new node")

	require.NoError(t, os.MkdirAll("data/metadata/raft", 0o700))
	for sets, want := range map[string]bool{
		"":                                false,
		"log.dirs=/a":                     true,
		"log.dir=/a":                      true,
		"metadata.log.dir=/m":             false,
		"log.dirs=/a metadata.log.dir=/m": false,
	} {
		_, warnings, _, err := Parse(Sources{Sets: strings.Fields(sets)})
		require.NoError(t, err)
		require.Equal(t, want, slices.ContainsFunc(warnings, warnsOfUnsetMetadataDir), sets)
	}
}

func TestConfigFilesAsEditorsSaveThem(t *testing.T) {
	for name, text := range map[string]string{
		"a.PROPERTIES": "Broker.Rack = zürich\n# a comment \\\nlog.dirs=/a,\\\n   /b\n\nlog.level: WARN",
		"a.Yml":        "Broker.Rack: zürich\nlog:\n  dirs:\n  - /a\n  - /b\n  level: WARN",
	} {
		for _, enc := range []encoding.Encoding{
			unicode.UTF8, unicode.UTF8BOM, charmap.ISO8859_1,
			unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		} {
			for _, end := range []string{"\n", "\r\n", "\r", "  \r\n"} {
				saved, err := enc.NewEncoder().String(strings.ReplaceAll(text, "\n", end))
				require.NoError(t, err)
				b, warnings, err := parseText(t, name, saved)
				require.NoError(t, err, "%q", saved)
				require.Empty(t, warnings)
				require.Equal(t, map[string]string{"broker.rack": "zürich", "log.dirs": "/a,/b", "log.level": "warn"}, b.Static)
			}
		}
	}
}

func TestYAMLScalarsFollowTheTypeOfTheirKey(t *testing.T) {
	for _, typed := range []string{
		"0070", "1e3", "no", "True", "0x1F", "1_000", "1.10", "2024-01-02", "98765432109876543210987",
	} {
		b, _, err := parseText(t, "a.yaml", "remote.store:\n  access.key.id: &id "+typed+"\n  secret.access.key: *id")
		require.NoError(t, err)
		require.Equal(t, []string{typed, typed}, []string{b.Store.AccessKeyID, b.Store.SecretAccessKey})
	}
	for typed, want := range map[string]int32{"010": 10, "1_000": 1000, "1e3": 1000, "0x10": 16, `"7"`: 7, "~": 1} {
		b, _, err := parseText(t, "a.yaml", "delete.topic.enable: no\nnum.partitions: "+typed)
		require.NoError(t, err)
		require.Equal(t, want, b.TopicDefaults(b.Static).Partitions)
		require.False(t, b.DeleteTopicEnable)
	}
}

func TestTheLaterValueOfAKeyWinsWithAWarning(t *testing.T) {
	for name, text := range map[string]string{
		"a.properties": "broker.rack=r\nnode.id=2\n\nnode.id=3",
		"a.yaml":       "---\nnode.id: 2\n---\nnode.id: 3\n<<: {node.id: 4, broker.rack: r}\n---\n",
	} {
		b, warnings, err := parseText(t, name, text)
		require.NoError(t, err)
		require.Equal(t, map[string]string{"broker.rack": "r", "node.id": "3"}, b.Static)
		require.Len(t, warnings, 1)
		require.Regexp(t, "node.id in line 2 .* line 4 sets it again", warnings[0].Text)
	}
}

func TestQuotesAndCommentsInAPropertyAreReported(t *testing.T) {
	for _, value := range []string{`"r"`, "r # east"} {
		b, warnings, err := parseText(t, "a.properties", "broker.rack="+value)
		require.NoError(t, err)
		require.Equal(t, value, b.Rack)
		require.Contains(t, warnings[0].Text, "part of the value")
	}
}

const kraftFile = `process.roles=broker,controller
listeners=PLAINTEXT://:9092,CTRL://:9093
controller.listener.names=CTRL
`

func TestKafkaFilesAreAccepted(t *testing.T) {
	machine, err := os.Hostname()
	require.NoError(t, err)
	for lines, host := range map[string]string{
		"advertised.listeners=PLAINTEXT://a:9092,CTRL://a:9093\ncontroller.quorum.bootstrap.servers=a:9093": "a",
		"controller.quorum.voters=1@b:9093\ninter.broker.protocol.version=3.6\njmx.port=1\nconfluent.x=y":   "b",
		"advertised.listeners=PLAINTEXT://:9092\nsasl.mechanism.inter.broker.protocol=\nbroker.id=":         machine,
	} {
		b, _, err := parseText(t, "a.properties", kraftFile+lines)
		require.NoError(t, err)
		require.Equal(t, []config.Endpoint{{Name: "PLAINTEXT", Host: host, Port: 9092}}, b.AdvertisedListeners)
	}
}

func TestUnusableFilesGetOneSentence(t *testing.T) {
	for _, c := range [][3]string{
		{"a.properties", kraftFile + "process.roles=broker", "use broker,controller"},
		{"a.properties", "zookeeper.connect=a:2181\nzookeeper.connection.timeout.ms=1", "delete the line"},
		{"a.properties", "controller.quorum.bootstrap.servers=a:1,b", "host:port"},
		{"a.properties", "\nlog.dirs=C:\\users", "line 2"},
		{"a.yaml", "node.id: 1\nnode:\n  id: 2", "line 1 and again in line 3"},
		{"a.yaml", "node.id=1", ".properties"},
		{"a.yaml", "num.partitions: 1.5", "Not a number"},
		{"a.yaml", "broker.rack: !abc", "quotes"},
		{"a.yaml", "log.dirs: [{a: b}]", "plain value"},
		{"a.yaml", "a: &a {b: *a}", "refers to itself"},
	} {
		_, _, err := parseText(t, c[0], c[1])
		require.ErrorContains(t, err, c[2])
		require.NotContains(t, err.Error(), "\n")
	}
}

func TestEnvironment(t *testing.T) {
	parse := func(variable string) (config.Broker, []config.Warning, error) {
		b, warnings, _, err := Parse(Sources{Environ: []string{"NODE_ID=9", envPrefix + variable}})
		return b, warnings, err
	}
	for count, variables := range []string{
		"VERSION=1 HOME=/x ADMIN=x NODE_IP=x PORT=tcp://a:1 SERVICE_HOST=a ADMIN_PORT=tcp://a:1 0_EXTERNAL_PORT_9092_TCP_ADDR=a UI_SERVICE_PORT_HTTP=1",
		"CONFIG=/x DATA_DIR=/x LOG_FILE=x DEBUG=1 PORT=9092 LICENSE=x CLUSTER_ID=x =x",
	} {
		for variable := range strings.FieldsSeq(variables) {
			b, warnings, err := parse(variable)
			require.NoError(t, err, variable)
			require.Empty(t, b.Static, variable)
			require.Len(t, warnings, count, variable)
		}
	}
	for variable, meant := range map[string]string{
		"LISTENER=x":           "listeners",
		"LOG_RETENSION_HOUR=1": "log.retention.hours",
		"RETENTION_MS=1":       "log.retention.ms",
	} {
		_, _, err := parse(variable)
		require.ErrorContains(t, err, meant)
		require.ErrorContains(t, err, "environment "+envPrefix)
	}
	b, _, err := parse("MAX_CONNECTIONS_PER_IP=5")
	require.NoError(t, err)
	require.Equal(t, map[string]string{"max.connections.per.ip": "5"}, b.Static)
}

func TestValuesThatAreTakenLiterallyGetAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"log.dirs=/a,~/b":                          "~ is not expanded",
		"metadata.log.dir=${HOME}/meta":            "variables",
		"log.dirs=/a;/b":                           "commas",
		`log.dirs=["/a","/b"]`:                     "brackets",
		"log.dirs=“/a”":                            "quotes",
		`log.dirs=C:\kafka\temp`:                   "Windows",
		"log.dirs=/a\\\nlog.retention.hours=-1":    "the line of log.retention.hours",
		"log.dirs: |\n  /a\n  /b":                  "commas",
		"log.dirs:\n  /a\n  /b":                    "commas",
		"log.dirs=/my disk/a~, /b\nbroker.rack=$a": "",
	} {
		name := "a.properties"
		if strings.HasPrefix(text, "log.dirs:") {
			name = "a.yaml"
		}
		_, warnings, err := parseText(t, name, text)
		require.NoError(t, err, text)
		if want == "" {
			require.Empty(t, warnings)
			continue
		}
		require.Len(t, warnings, 1, text)
		require.Contains(t, warnings[0].Text, want)
	}
}

func TestAnEmptyValueThatSetsNothingGetsAWarning(t *testing.T) {
	for text, key := range map[string]string{
		"#\nlog.retention.hours:":              "log.retention.hours",
		"#\nlog.retention.hours: ~":            "log.retention.hours",
		"#\nlog.retention.hours: null # later": "log.retention.hours",
		"#\nlog.retention.hours: {}":           "log.retention.hours",
		"log:\n  retention.hours:\n\n\n":       "log.retention.hours",
		"#\nremote.store:\n  # url: mem:":      "remote.store",
		"#\nadmin.listeners:":                  "admin.listeners",
		"#\n<<: {log.retention.hours: }":       "log.retention.hours",
		"#\nlog.retention.ms: ''":              "log.retention.ms",
		"#\nadvertised.listeners: []":          "advertised.listeners",
		"#\nlog.retention.ms=":                 "log.retention.ms",
	} {
		name := "a.yaml"
		if strings.Contains(text, "=") {
			name = "a.properties"
		}
		b, warnings, err := parseText(t, name, text)
		require.NoError(t, err, text)
		require.Empty(t, b.Static, text)
		require.Len(t, warnings, 1, text)
		require.Regexp(t, "^"+key+" in line 2 of .*"+name, warnings[0].Text)
	}
	for where, sources := range map[string]Sources{
		"--set": {Environ: []string{envPrefix + "LOG_RETENTION_MS=5"}, Sets: []string{"log.retention.ms= "}},
		"the environment variable STRANDLINE_LOG_RETENTION_MS": {Environ: []string{envPrefix + "LOG_RETENTION_MS="}},
	} {
		b, warnings, _, err := Parse(sources)
		require.NoError(t, err)
		require.Empty(t, b.Static)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0].Text, "log.retention.ms in "+where+" is empty")
	}
}

func TestANullLeavesAnotherValueOfItsKeyInPlace(t *testing.T) {
	for _, text := range []string{
		"node.id: 2\n---\nnode.id:", "node.id: 2\nnode: {id: ~}", "node.id:\n<<: {node.id: 2}",
	} {
		b, warnings, err := parseText(t, "a.yaml", text)
		require.NoError(t, err, text)
		require.EqualValues(t, 2, b.NodeID, text)
		require.Len(t, warnings, 1, text)
	}
}

func TestNoEmptyValueSilentlyBecomesTheDefault(t *testing.T) {
	for _, k := range config.BrokerKeys() {
		b, warnings, _, err := Parse(Sources{Sets: []string{k.Name + "="}})
		_, applied := b.Static[k.Name]
		if err == nil && k.Effect == config.Effective {
			require.Equal(t, applied || k.Name == "broker.rack" ||
				k.Name == "replica.selector.class", len(warnings) == 0, k.Name)
		}
	}
	for _, text := range []string{"", "{}", "---\n---\n", "<<: {}", `admin.listeners: ""`, "admin.listeners: []"} {
		_, warnings, err := parseText(t, "a.yaml", text)
		require.NoError(t, err, text)
		require.Empty(t, warnings, text)
	}
}

func TestTheEnvironmentNamesMechanismsAndTheJAASFile(t *testing.T) {
	b, _, _, err := Parse(Sources{
		Sets: []string{"listeners=SASL_PLAINTEXT://h:1", "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512"},
		Environ: []string{
			"STRANDLINE_LISTENER_NAME_SASL__PLAINTEXT_SCRAM_SHA_256_SASL_JAAS_CONFIG=a",
			"STRANDLINE_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___512_SASL_JAAS_CONFIG=b",
			"KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf",
		},
	})
	require.NoError(t, err)
	mechanisms := b.SASL.Listeners["SASL_PLAINTEXT"].Mechanisms
	require.Equal(t, []string{"a", "b", "/etc/jaas.conf"}, []string{
		mechanisms[config.SCRAM256].JAAS, mechanisms[config.SCRAM512].JAAS, b.SASL.JAASFile,
	})
}

func TestOnlyASecretThatIsSetIsListedAsHidden(t *testing.T) {
	for sets, want := range map[string]string{"": "(none)", "admin.token=0123456789abcdef0123456789abcdef": "[hidden]"} {
		keys, _, err := EffectiveConfig(Sources{Sets: strings.Fields(sets)})
		require.NoError(t, err)
		at := slices.IndexFunc(keys, func(k EffectiveKey) bool { return k.Key == "admin.token" })
		require.Equal(t, want, keys[at].Value)
	}
}

//go:build deploy

package deploy

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"strandline/integration/kit"
)

// chartObjects parses manifests, and returns the objects by KIND/NAME.
func chartObjects(t *testing.T, text string) map[string]any {
	objects := map[string]any{}
	for document := range strings.SplitSeq(text, "\n---\n") {
		var object any
		require.NoError(t, yaml.Unmarshal([]byte(document), &object), document)
		objects[fmt.Sprint(chartField(object, "kind"), "/", chartField(object, "metadata", "name"))] = object
	}
	return objects
}

// chartField follows keys of maps and indexes of lists.
func chartField(value any, path ...any) any {
	for _, step := range path {
		switch parent := value.(type) {
		case map[string]any:
			value = parent[step.(string)]
		case []any:
			value = parent[step.(int)]
		}
	}
	return value
}

func chartRender(t *testing.T, release, values string) map[string]any {
	return chartObjects(t, boxShell(t, t.TempDir(),
		`"$1" template "$2" "$3" -n logs --kube-version 1.28.0-eks -f - <<<"$4" 2>log || { cat log; false; }`,
		helmTool(t), release, repoPath(t, chartDir), values))
}

func TestChartIsTheSourceOfTheManifests(t *testing.T) {
	t.Parallel()
	boxShell(t, repoPath(t, "terraform"), `PATH="$1:$PATH"; helm lint --strict helm/strandline; helm/plain/render.sh "$2"
		diff monitoring/alerts.yml helm/strandline/alerts.yml || { echo "run make manifests"; false; }
		test -z "$(find helm -type l)" || { echo "Flux drops links"; false; }
		for f in kubernetes-insecure/strandline.yaml kubernetes-secure/secure.yaml; do diff "$f" "$2/$f" || { echo "run make manifests"; false; }; done`,
		filepath.Dir(helmTool(t)), t.TempDir())

	// The patch gives the same pods as the value does.
	pod := []any{"StatefulSet/strandline", "spec", "template", "spec", "containers", 0}
	plain := chartObjects(t,
		boxShell(t, repoPath(t), `"$1" kustomize terraform/kubernetes-secure`, deployTool(t, "kubectl")))
	for field, want := range chartField(chartRender(t, "strandline",
		"{zones: {lookup: false}, security: {enabled: true}}"), pod...).(map[string]any) {
		got := chartField(plain, append(pod, field)...)
		if slices.Contains([]string{"env", "ports", "volumeMounts"}, field) {
			require.ElementsMatch(t, want, got, field)
		} else {
			require.Equal(t, want, got, field)
		}
	}

	require.Equal(t, "false", chartField(plain, "StatefulSet/strandline", "spec", "template", "metadata", "annotations",
		"prometheus.io/scrape"))

	// Kubernetes refuses to change these fields in an existing cluster.
	var fixed map[string]any
	require.NoError(
		t,
		yaml.Unmarshal(
			[]byte(
				`{serviceName: strandline, podManagementPolicy: Parallel, selector: {matchLabels: {app.kubernetes.io/name: strandline}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}}]}`,
			),
			&fixed,
		),
	)
	require.Subset(t, chartField(plain, "StatefulSet/strandline", "spec"), fixed)
}

func TestChartRefuses(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"brokers=2":                  "brokers",
		"replicas=4":                 "replicas",
		"store.url=my-bucket":        "url",
		"store.url=azblob://account": "url",
		"settings.Log.Dirs=/tmp":     "remove log.dirs",
		"settings.super.users=a":     "security.superUsers",

		`settings.num.partitions=1,settings.num\.partitions=2`:                                        "twice",
		"security.enabled=false,external.type=LoadBalancer":                                           "security.enabled=true",
		"security.enabled=false,external.type=NodePort":                                               "security.enabled=true",
		"security.secretName=own,monitoring.serviceMonitor=true":                                      "monitoring.clientSecretName",
		"security.secretName=own,tableWriters.a.topics={t},tableWriters.a.warehouse=s3://b/t":         "tableWriters.a.clientSecretName",
		"security.enabled=true,external.type=NodePort,external.loadBalancerSourceRanges={10.0.0.0/8}": "does not restrict",

		"security.secretName=a,security.tlsSecretName=b":          "set either",
		"security.caConfigMapName=a":                              "needs security.tlsSecretName",
		"security.tlsSecretName=a,monitoring.serviceMonitor=true": "monitoring.clientSecretName",

		"volume.size=0Gi":                      "size",
		"volume.size=0.0Gi":                    "size",
		"store.url=s3://b/p?region=x":          "url",
		`settings={"z.a":9223372036854775807}`: "in quotes",
		`settings={"z.a":-9007199254740992}`:   "in quotes",

		"security.enabled=true,settings.authorizer.class.name=":                     "remove authorizer.class.name",
		"security.enabled=true,external.type=NodePort,external.firstNodePort=65533": "above 65535",
	} {
		option := "--set"
		if strings.Contains(values, `{"`) {
			option = "--set-json" // Its numbers are floats, like those of a values file.
		}
		out, err := exec.Command(helmTool(t), "template", repoPath(t, chartDir), option, values).CombinedOutput()
		require.Error(t, err, values)
		require.Contains(t, string(out), want, values)
	}
}

func TestChartSettingsReachTheBroker(t *testing.T) {
	t.Parallel()
	objects := chartRender(t, "strandline",
		`settings: {log.retention.bytes: 107374182400, log: {cleaner.min.cleanable.ratio: 0.25},
  auto.create.topics.enable: false, node.principals: 'User:CN=a\,b', num.partitions: null}`)
	out := boxShell(t, t.TempDir(), `echo "$2" >server.properties
		"$1" server --check-config --config server.properties --set controller.quorum.voters=1@localhost:9093`,
		kit.Binary(t), chartField(objects, "ConfigMap/strandline", "data", "server.properties").(string))
	for _, want := range []string{
		`log.retention.bytes\W+107374182400`, `cleanable.ratio\W+0.25`, `auto.create.topics.enable\W+false`,
		`User:CN=a\\,b`, `replica.selector.class\W+\S+RackAware`,
	} {
		require.Regexp(t, want, out)
	}
}

func TestChartLetsSettingsTurnRackAwareReadsOff(t *testing.T) {
	t.Parallel()
	properties := chartField(chartRender(t, "strandline", `settings: {replica.selector.class: ""}`),
		"ConfigMap/strandline", "data", "server.properties")
	require.NotContains(t, properties, "RackAware")
	boxShell(t, t.TempDir(), `echo "$2" >server.properties
		"$1" server --check-config --config server.properties --set controller.quorum.voters=1@localhost:9093`,
		kit.Binary(t), properties.(string))
}

// A key whose entries are all commented out is null. It must render as the key with its defaults does.
func TestChartEmptyKeys(t *testing.T) {
	t.Parallel()
	var defaults map[string]any
	require.NoError(t, yaml.Unmarshal([]byte(repoText(t, chartDir+"/values.yaml")), &defaults))
	// These go to Kubernetes as they are, so they can be emptied.
	const emptied = "resources:\npodSecurityContext:\n"
	var sections strings.Builder
	for key, value := range defaults {
		switch value.(type) {
		case map[string]any, []any:
			if !strings.Contains(emptied, key+":") {
				sections.WriteString(key + ":\n")
			}
		}
	}
	require.Equal(t, chartRender(t, "strandline", emptied), chartRender(t, "strandline", emptied+sections.String()))

	// These values make the templates read the inner keys.
	const used = `{security: {enabled: true%s}, serviceAccount: {create: true%s}, monitoring: {rules: true%s}, external: {type: LoadBalancer%s},
  tableWriters: {lake: {topics: [a], warehouse: w, clientSecretName: lake%s}}}`
	inner := fmt.Sprintf(used, ", superUsers: ", ", annotations: ", ", labels: ",
		", annotations: , loadBalancerSourceRanges: ",
		", args: , resources: , extraVolumes: , extraVolumeMounts: ")
	require.Equal(t, chartRender(t, "strandline", fmt.Sprintf(used, ", superUsers: []", "", "", "", "")),
		chartRender(t, "strandline", inner))
}

// An empty text or switch has its default, unless the schema refuses it as required.
func TestChartEmptyTextsAndSwitches(t *testing.T) {
	t.Parallel()
	const used = `{security: {enabled: true%s}, external: {type: LoadBalancer%s}, monitoring: {rules: true%s}%s}`
	empty := fmt.Sprintf(used, ", secretName: ", ", allowInsecure: , domain: , firstNodePort: , loadBalancerClass: ",
		", serviceMonitor: , clientSecretName: ", `,
  image: {tag: , pullPolicy: }, store: {url: , region: , endpoint: , secretName: },
  volume: {storageClass: }, zones: {lookup: , required: }, serviceAccount: {create: , name: },
  schemaRegistry: {enabled: }, upgrade: {overrideReason: }, priorityClassName: `)
	require.Equal(t, chartRender(t, "strandline", fmt.Sprintf(used, "", "", "", "")), chartRender(t, "strandline", empty))
	require.NotEqual(t, chartRender(t, "strandline", "{}"), chartRender(t, "strandline", "zones: {lookup: false}"))
}

func TestChartAnnouncesOnlyAScrapeThatWorks(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"{}":                         "false",
		"security: {enabled: false}": "true",
		"podAnnotations: {prometheus.io/scrape: 'true'}": "true",
	} {
		require.Equal(t, want, chartField(chartRender(t, "strandline", values), "StatefulSet/strandline",
			"spec", "template", "metadata", "annotations", "prometheus.io/scrape"), values)
	}
}

func TestChartGivesEachHookADeadline(t *testing.T) {
	t.Parallel()
	objects := chartRender(t, "strandline", "{}")
	for _, hook := range []string{"security", "upgrade", "rollback", "test"} {
		require.Equal(t, 900, chartField(objects, "Pod/strandline-"+hook+"-check", "spec", "activeDeadlineSeconds"), hook)
	}
}

func TestChartOnOpenShift(t *testing.T) {
	t.Parallel()
	advice := regexp.MustCompile(`(?m)^# +(podSecurityContext: .*)`).
		FindStringSubmatch(repoText(t, chartDir+"/values.yaml"))
	require.NotNil(t, advice)
	objects := chartRender(t, "strandline", advice[1])
	require.Equal(t, true,
		chartField(objects, "StatefulSet/strandline", "spec", "template", "spec", "securityContext", "runAsNonRoot"))
	require.NotRegexp(t, `runAsUser|runAsGroup|fsGroup:`, fmt.Sprint(objects))
}

func TestChartKeepsTheUsersAffinity(t *testing.T) {
	t.Parallel()
	affinity := chartField(chartRender(
		t,
		"strandline",
		`affinity: {nodeAffinity: {a: b}, podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 7}]}}`,
	),
		"StatefulSet/strandline", "spec", "template", "spec", "affinity")
	require.Equal(t, "b", chartField(affinity, "nodeAffinity", "a"))
	terms := chartField(affinity, "podAntiAffinity", "preferredDuringSchedulingIgnoredDuringExecution")
	require.Len(t, terms, 3)
	require.Equal(t, 7, chartField(terms, 0, "weight"))
}

func TestChartGivesBrokersAWritableTemporaryFolder(t *testing.T) {
	t.Parallel()
	const dir = "/var/lib/strandline"
	broker := chartField(chartRender(t, "strandline", "{}"), "StatefulSet/strandline", "spec", "template", "spec",
		"containers", 0)
	require.Contains(t, chartField(broker, "env"), map[string]any{"name": "TMPDIR", "value": dir})
	require.Contains(t, chartField(broker, "volumeMounts"), map[string]any{"name": "data", "mountPath": dir})
}

func TestChartNamesGooglesMetadataServerOnlyForItsBuckets(t *testing.T) {
	t.Parallel()
	const writer = "\ntableWriters: {lake: {topics: [t], warehouse: '%s://b/tables'}}"
	const own = "\nextraEnv: [{name: GCE_METADATA_HOST, value: proxy}]"
	for _, c := range []struct {
		values, warehouse string
		brokers, writers  int
	}{
		{"store: {url: 's3://b/logs'}", "s3", 0, 0},
		{"store: {url: 's3://b/logs'}", "gs", 0, 1},
		{"store: {url: 'gs://b/logs'}", "gs", 1, 1},
		{"store: {url: 'gs://b/logs'}" + own, "gs", 1, 1},
		{"settings: {remote.attach.url: 'gs://b/logs'}", "s3", 1, 0},
	} {
		objects := chartRender(t, "strandline", c.values+fmt.Sprintf(writer, c.warehouse))
		count := func(name string) int {
			container := chartField(objects, name, "spec", "template", "spec", "containers", 0)
			require.NotNil(t, container)
			return strings.Count(fmt.Sprint(chartField(container, "env")), "name:GCE_METADATA_HOST")
		}
		require.Equal(t, c.brokers, count("StatefulSet/strandline"), c)
		require.Equal(t, c.writers, count("Deployment/strandline-table-lake"), c)
	}
}

func TestChartValues(t *testing.T) {
	t.Parallel()
	objects := chartRender(t, "prod", `
store: {url: "azblob://account/container/prefix"}
settings: {remote.store.kms.key.id: scope}
serviceAccount: {annotations: {azure.workload.identity/client-id: id}}
security: {enabled: true}
zones: {lookup: false, required: true}
external: {type: NodePort, domain: example.com, firstNodePort: 30100}
tolerations: [{key: logs, operator: Exists}]
tableWriters: {lake: {topics: [orders], warehouse: "azblob://account/container/tables", clientSecretName: lake, args: [--latest, --debezium]}}
monitoring: {serviceMonitor: true, rules: true, clientSecretName: prometheus}`)
	for name := range objects {
		require.Contains(t, name, "/prod-strandline", "two releases can share a namespace")
		require.NotContains(t, name, "ClusterRole")
	}
	for _, name := range []string{"StatefulSet/prod-strandline", "Deployment/prod-strandline-table-lake"} {
		require.Equal(t, "true",
			chartField(objects, name, "spec", "template", "metadata", "labels", "azure.workload.identity/use"))
		require.Equal(t, "logs", chartField(objects, name, "spec", "template", "spec", "tolerations", 0, "key"))
	}
	writerArgs := chartField(
		objects,
		"Deployment/prod-strandline-table-lake",
		"spec",
		"template",
		"spec",
		"containers",
		0,
		"args",
	)
	require.Contains(t, fmt.Sprint(writerArgs), " --latest --debezium -- orders]")
	require.Contains(t, chartField(objects, "ConfigMap/prod-strandline-table", "data", "store.properties"),
		"remote.store.kms.key.id=scope")
	require.Contains(t, chartField(objects, "StatefulSet/prod-strandline", "spec", "template", "spec", "initContainers",
		0, "args"), "--host=$(POD_NAME).example.com")
	require.Equal(t, 30103, chartField(objects, "Service/prod-strandline-2-external", "spec", "ports", 0, "nodePort"))
	require.Equal(t, "prod-strandline-bootstrap.logs.svc",
		chartField(objects, "ServiceMonitor/prod-strandline", "spec", "endpoints", 0, "tlsConfig", "serverName"))
	require.Equal(t, "logs/prod-strandline-table-$1", chartField(objects, "PodMonitor/prod-strandline-table",
		"spec", "podMetricsEndpoints", 0, "relabelings", 1, "replacement"))
	var alerts any
	require.NoError(t, yaml.Unmarshal([]byte(repoText(t, "terraform/monitoring/alerts.yml")), &alerts))
	require.Equal(t, alerts, chartField(objects, "PrometheusRule/prod-strandline", "spec"))
}

//go:build deploy

package deploy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/integration/kit"
)

const chartDir = "terraform/helm/strandline"

// helmTool returns Helm 4, or the helm of the set in tools.sh that TEST_HELM names.
func helmTool(t *testing.T) string {
	if set := os.Getenv("TEST_HELM"); set != "" {
		return filepath.Join(toolsDir(t), set, "env/bin/helm")
	}
	return deployTool(t, "helm")
}

// helmRelease is the release "strandline" in a Kubernetes of its own.
type helmRelease struct {
	*kubelet
	client *box
	store  string // the flags of helm that name the store
	chart  string // another than this checkout's
}

// newHelmRelease prepares a store and its Secret. It returns nil in the test's outer process.
func newHelmRelease(t *testing.T) *helmRelease {
	helmTool(t)
	k, client := startKubernetes(t)
	if k == nil {
		return nil
	}
	k.createNamespace()
	endpoint := client.site.Outside + ":9000"
	composePublish(t, endpoint, kit.StartMinIO(t, "tier").Addr)
	k.kubectl("create", "secret", "generic", "strandline-store",
		"--from-literal=STRANDLINE_REMOTE_STORE_ACCESS_KEY_ID="+kit.MinIOUser,
		"--from-literal=STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY="+kit.MinIOPassword)
	return &helmRelease{
		kubelet: k,
		client:  client,
		store: " --set store.url=s3://tier/cluster,store.region=us-east-1,store.endpoint=http://" + endpoint +
			",store.secretName=strandline-store,settings.remote.store.path.style=true,settings.remote.log.manager.task.interval.ms=100",
	}
}

// run runs helm on the release, while the kubelet runs its hooks.
func (h *helmRelease) run(line string) (string, bool) {
	p := startBoxProcess(h.t, "", h.helmCommand(line, cmp.Or(h.chart, repoPath(h.t, chartDir))))
	h.until("the end of helm "+line, func() bool { return !p.running() })
	return p.output(), p.wait() == 0
}

func (h *helmRelease) helm(line string) string {
	h.t.Helper()
	out, ok := h.run(line)
	require.True(h.t, ok, out)
	return out
}

// refused requires that helm fails, prints why, and leaves the brokers' objects as they are.
func (h *helmRelease) refused(line, why string) {
	h.t.Helper()
	state := func() []any {
		var sets struct{ Items []struct{ Spec any } }
		h.get("/apis/apps/v1/namespaces/logs/statefulsets", &sets)
		return []any{sets, h.data("configmaps/strandline")}
	}
	before := state()
	out, ok := h.run(line)
	require.False(h.t, ok, out)
	require.Contains(h.t, out, why)
	require.Equal(h.t, before, state())
}

// exec runs a command in the first broker's pod.
func (h *helmRelease) exec(args string) string { return h.pods["strandline-0"].box.cli("", args) }

// await waits for a healthy cluster, after that many pods have stopped since the test began.
func (h *helmRelease) await(brokers, stopped int) {
	h.t.Helper()
	h.until(fmt.Sprint(brokers, " brokers are healthy"), func() (ok bool) {
		if h.ready() == brokers && h.stopped >= stopped {
			_, ok = h.pods["strandline-0"].box.run("", h.image.Entrypoint[0], "cluster", "status", "--check", "--timeout=2s")
		}
		return ok
	})
	require.Equal(h.t, stopped, h.stopped)
	h.routeServices()
}

// brokers returns each broker's rack and address.
func (h *helmRelease) brokers() (brokers []string) {
	var s report.Cluster
	out := h.client.cli("", "cluster status -o json")
	require.NoError(h.t, json.Unmarshal([]byte(out[strings.IndexByte(out, '{'):]), &s))
	for _, n := range s.Nodes {
		brokers = append(brokers, n.Rack+" "+n.Host)
	}
	return brokers
}

// The life of an open release, while a client writes. The long form adds a rollback, a broker that is down, and a
// reinstallation.
func TestHelm(t *testing.T) {
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	h.helm("install" + h.store + helmOpen)
	h.await(3, 0)
	tested := h.helm("test --logs")
	require.Contains(t, tested, "has passed the check")
	require.NotContains(t, tested, "warning:")
	for id, broker := range h.brokers() {
		require.Equal(t, fmt.Sprintf("zone-%d strandline-%[1]d.strandline.logs.svc:9092", id), broker)
	}
	h.client.fillTier()
	h.exec("topic create numbers --partitions 6")
	verify := kubeLoad(t, h.client)
	h.refused("upgrade --set brokers=4"+helmOpen, "would change store.url")

	h.helm("upgrade --reuse-values --set brokers=4")
	h.await(4, 0)
	h.exec("cluster rebalance --execute")
	h.refused("upgrade --reuse-values --set brokers=3", "cluster drain 3")
	if kit.Long() {
		h.refused("rollback 1", "cluster drain 3")
		h.helm("rollback 2") // Helm leaves a refused rollback pending
	}
	h.exec("cluster drain 3")
	h.helm("upgrade --reuse-values --set brokers=3")
	h.until("the drained broker has stopped", func() bool { return h.stopped == 1 })
	h.exec("cluster forget 3")

	const change = "upgrade --reuse-values --set settings.num.partitions=5,settings.console.enable=true,external.type=NodePort,external.allowInsecure=true,external.firstNodePort=30100"
	if kit.Long() {
		h.pending = "strandline-2"
		h.must("DELETE", "pods/strandline-2", "")
		h.until("a broker is down", func() bool { return h.stopped == 2 })
		h.helm("upgrade --reuse-values --set upgrade.overrideReason=once")
		h.refused(change, "the cluster is not healthy")
		h.pending = ""
		h.await(3, 2)
		h.exec("tier check s3://tier/cluster --config /etc/strandline/server.properties")
	}

	stopped := h.stopped
	h.beforeStop = func() { h.client.cli("", "cluster status --check") }
	h.helm(change)
	h.await(3, stopped+3)
	h.beforeStop = func() {}
	verify()
	// A browser behind `kubectl port-forward` calls the broker localhost.
	require.Contains(t, boxShell(t, "", `curl -fsSL --noproxy '*' --connect-to "::$1:" http://localhost:9644/`,
		h.pods["strandline-0"].box.address), "<html")
	outside := " -b " + h.client.site.Outside + ":30100"
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(h.client.site.Outside + ":30100"))
	require.NoError(t, err)
	defer admin.Close()
	brokers, err := admin.ListBrokers(t.Context())
	require.NoError(t, err)
	require.Len(t, brokers, 3)
	for _, b := range brokers {
		require.Equal(t, []any{h.client.site.Outside, 30101 + b.NodeID}, []any{b.Host, b.Port})
	}
	require.Contains(t, h.client.cli("", "topic create external"+outside), "5 partitions")
	h.client.cli("kept\n", "produce external"+outside)

	h.stopAfter(func() { h.helm("uninstall") })
	var claims struct {
		Items []struct{ Metadata map[string]any }
	}
	h.get("persistentvolumeclaims", &claims)
	require.Len(t, claims.Items, 4)
	for _, claim := range claims.Items {
		require.NotContains(t, claim.Metadata, "deletionTimestamp")
		require.NotContains(t, claim.Metadata, "ownerReferences")
	}
	if kit.Long() {
		h.helm("install" + h.store + helmOpen)
		h.await(3, 8)
		require.Contains(t, h.exec("consume external --exit-at-end"), "kept")
	}
}

// The first installation has a wrong image, and then too few nodes. The chart names the way out of each.
func TestHelmFirstMistakes(t *testing.T) {
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	h.nodes, h.unpullable = 2, "strandline:wrong"
	h.refused("install --timeout=3s --set image.tag=wrong"+h.store, "pre-install")
	// With the hook's keys, these pods stand for ones that fail for a setting.
	h.must("DELETE", "pods/"+securityPod, "")
	_, passed := h.runHook("")
	require.True(t, passed)
	h.helm("upgrade --no-hooks --set image.tag=wrong" + h.store)
	h.refused("upgrade --set store.url=s3://tier/other,upgrade.overrideReason=a",
		"kubectl -n logs delete pvc -l app.kubernetes.io/name=strandline")
	const remedy = "-n logs delete pod -l app.kubernetes.io/name=strandline"
	h.refused("upgrade"+h.store, "kubectl "+remedy)
	h.helm("upgrade --set upgrade.overrideReason=typo" + h.store)
	h.until("Kubernetes has replaced the last pod", func() bool { return len(h.pods) == 1 })
	h.kubectl(strings.Fields(remedy + " --wait=false")...)
	h.await(3, 1)

	tested := h.helm("test --logs")
	require.Contains(t, tested, "the voters 0 and 2 share the zone zone-0")
	require.Contains(t, tested, "the voters 0 and 2 share the node node-0")
	// No claim is bound here, so the chart knows as little as under `helm template`.
	h.refused("upgrade --set zones.required=true"+h.store, "would leave one of their pods pending")
}

// stopAfter calls a function that deletes all pods, and then stops them together.
func (h *helmRelease) stopAfter(deleteAll func()) {
	pods := h.pods
	h.pods = map[string]*kubeRun{} // the kubelet would stop them in turn, and each would wait for the others
	deleteAll()
	h.until("the pods are deleted", func() bool {
		return strings.Count(h.must("GET", "pods", ""), `"deletionTimestamp"`) == len(pods)
	})
	h.pods = pods
	h.stopAll()
}

// A secured release with load balancers, the registry and a table writer, by the steps of docs/kubernetes.md.
func TestHelmSecured(t *testing.T) {
	kit.OnlyLong(t)
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	h.helm("install --set schemaRegistry.enabled=true" + h.store)
	h.await(3, 0)
	h.helm("test")
	h.helm("upgrade --reuse-values --set external.type=LoadBalancer,external.domain=kafka.test")
	h.await(3, 3)
	h.requireLogin("strandline.kafka.test:9095")

	// The manual's Job has the administrator's Secret.
	h.network.names.Store("strandline-bootstrap.logs.svc.cluster.local.", h.pods["strandline-0"].box.address)
	h.kubectl("apply", "-f", h.writeTopicsJob())
	h.until("the Job has run", func() bool { return h.jobHasRun })
	h.jobHasRun = false
	require.Contains(t, h.exec("topic list"), "orders")

	for name, text := range h.secret("strandline-prometheus") {
		tfWrite(t, h.dir+"/prometheus/"+name, text)
	}
	// Prometheus connects to a pod's address, and expects the name in the ServiceMonitor.
	curl := func(port, path string) string {
		return boxShell(t, h.dir+"/prometheus",
			`curl -fsS --noproxy '*' --cacert ca.pem --cert client.pem --resolve "$1:$2" "https://$1$3"`,
			"strandline-bootstrap.logs.svc:"+port, h.pods["strandline-1"].box.address, path)
	}
	require.Contains(t, curl("9644", "/metrics"), "strandline_build_info")
	require.Equal(t, "[]", curl("8081", "/subjects"))

	h.helm(
		"upgrade --reuse-values --set brokers=4,tableWriters.lake.topics={secured},tableWriters.lake.warehouse=s3://tier/tables",
	)
	h.await(4, 3)
	require.Contains(t, h.pods["strandline-3"].process.output(), "EXTERNAL://strandline-3.kafka.test:9095")
	h.until("the table has the record", func() bool {
		for _, run := range h.pods {
			if port := run.port("metrics"); port != 0 {
				metrics := boxShell(t, "", `curl -s --noproxy '*' "$1" || true`,
					fmt.Sprintf("http://%s:%d/metrics", run.box.address, port))
				return strings.Contains(metrics, `strandline_table_rows_total{topic="secured"} 1`)
			}
		}
		return false
	})
}

// The chart takes over a cluster of the plain manifests, and a rollback repairs a failed upgrade.
func TestHelmTakesOver(t *testing.T) {
	kit.OnlyLong(t)
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	h.kubectl("apply", "-f", repoPath(t, "terraform/kubernetes-insecure"))
	h.kubectl("scale", "statefulset/strandline", "--replicas=4")
	h.await(4, 0)
	h.client.cli("kept\n", "produce before")
	takeOver := "upgrade --install --take-ownership"
	if strings.HasPrefix(boxShell(t, "", `"$1" version --short`, helmTool(t)), "v4") {
		takeOver += " --force-conflicts"
	}
	h.refused(takeOver+helmOpen, "is not from this chart")
	h.kubectl("delete", "statefulset", "strandline", "--cascade=orphan")
	h.refused(takeOver, keepOpen)
	takeOver += helmOpen
	h.refused(takeOver, "cluster drain 3")
	h.helm(takeOver + " --set brokers=4")
	h.await(4, 4)
	require.Contains(t, h.brokers(), "zone-1 strandline-1.strandline.logs.svc:9092")

	lastThatRan := regexp.MustCompile(`REVISION: (\d+)`).FindStringSubmatch(h.helm("status"))[1]
	h.refused("upgrade --reuse-values --set image.tag=missing,brokers=3", "cluster drain 3")
	h.pending = "strandline-3"
	h.helm("upgrade --reuse-values --set image.tag=missing")
	awaitImage := func(image string) {
		h.until("the last pod has the image "+image, func() bool {
			code, pod := h.call("GET", "pods/strandline-3", "")
			return code == http.StatusOK && strings.Contains(pod, image)
		})
	}
	awaitImage("strandline:missing")
	h.refused("test", "the cluster is not healthy")
	h.helm("rollback " + lastThatRan)
	awaitImage("strandline:local")
	h.pending = ""
	h.await(4, 5)

	// A new size for the volumes restarts no broker.
	h.refused("upgrade --reuse-values --set volume.size=200Gi", "would change volume")
	h.kubectl("delete", "statefulset", "strandline", "--cascade=orphan")
	h.helm("upgrade --reuse-values --set volume.size=200Gi")
	h.kubectl("rollout", "status", "statefulset/strandline", "--timeout=2m")
	require.Contains(t, h.exec("consume before --exit-at-end"), "kept")
}

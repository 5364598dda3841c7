//go:build deploy

package deploy

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// kubeAPI is a real etcd, API server and controller manager, in an isolated network.
type kubeAPI struct {
	t   *testing.T
	dir string
}

var kubeHTTP = &http.Client{
	Timeout:   time.Minute,
	Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

const kubeConfig = `{"apiVersion":"v1","kind":"Config","current-context":"test",
"clusters":[{"name":"test","cluster":{"server":"https://127.0.0.1:6443","insecure-skip-tls-verify":true}}],
"users":[{"name":"test","user":{"token":"test"}}],
"contexts":[{"name":"test","context":{"cluster":"test","user":"test","namespace":"logs"}}]}`

const kubeControllers = "statefulset,disruption,deployment,replicaset,job,garbagecollector,serviceaccount,root-ca-cert-publisher,persistentvolume-binder,pvc-protection,pv-protection"

// startKubeAPI starts the controllers that every test needs, and further ones.
func startKubeAPI(t *testing.T, address string, controllers ...string) *kubeAPI {
	k := &kubeAPI{t, t.TempDir()}
	boxShell(
		t,
		k.dir,
		`echo "$1" >config; echo test,test,test,system:masters >tokens; openssl ecparam -name prime256v1 -genkey -noout -out key`,
		kubeConfig,
	)
	k.startProgram("etcd", "--unsafe-no-fsync --log-level=error")
	server := k.startProgram("kube-apiserver",
		`--etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --cert-dir=. --token-auth-file=tokens
		--authorization-mode=RBAC --service-account-issuer=test --service-account-key-file=key --service-account-signing-key-file=key
		--kubelet-preferred-address-types=InternalIP
		--service-cluster-ip-range=10.96.0.0/24 --endpoint-reconciler-type=none --advertise-address=`+address)
	kit.Eventually(t, boxTimeout, "the API server is ready", func() bool {
		require.True(t, server.running(), server.output())
		code, _ := k.call("GET", "/readyz", "")
		return code == http.StatusOK
	})
	composePublish(t, address+":443", "127.0.0.1:6443")
	k.startProgram("kube-controller-manager",
		`--kubeconfig=config --leader-elect=false --secure-port=0 --root-ca-file=apiserver.crt
		--controllers=`+strings.Join(append(controllers, kubeControllers), ","))
	return k
}

// startProgram runs a program of the control plane.
func (k *kubeAPI) startProgram(name, flags string) *boxProcess {
	cmd := exec.Command(deployTool(k.t, name), strings.Fields(flags)...)
	cmd.Dir = k.dir
	return startBoxProcess(k.t, "", cmd)
}

func (k *kubeAPI) createNamespace() {
	k.must("POST", "/api/v1/namespaces",
		`{"metadata":{"name":"logs","labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`)
	kit.Eventually(k.t, boxTimeout, "the controllers run", func() bool {
		return k.data("configmaps/kube-root-ca.crt") != nil
	})
}

// call sends a request. A relative path names a core resource in the namespace.
func (k *kubeAPI) call(method, path, body string) (int, string) {
	if path[0] != '/' {
		path = "/api/v1/namespaces/logs/" + path
	}
	req, err := http.NewRequest(method, "https://127.0.0.1:6443"+path, strings.NewReader(body))
	require.NoError(k.t, err)
	req.Header.Set("Authorization", "Bearer test")
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := kubeHTTP.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

func (k *kubeAPI) must(method, path, body string) string {
	code, text := k.call(method, path, body)
	require.Equal(k.t, 2, code/100, "%s %s: %s", method, path, text)
	return text
}

func (k *kubeAPI) get(path string, into any) {
	require.NoError(k.t, json.Unmarshal([]byte(k.must("GET", path, "")), into))
}

// data returns the content of a ConfigMap or Secret, or nothing if it does not exist.
func (k *kubeAPI) data(path string) map[string]string {
	var object struct{ Data map[string]string }
	_, text := k.call("GET", path, "")
	require.NoError(k.t, json.Unmarshal([]byte(text), &object))
	return object.Data
}

func (k *kubeAPI) kubectl(args ...string) string {
	return boxShell(k.t, k.dir, `"$1" --kubeconfig=config --cache-dir=cache --warnings-as-errors "${@:2}"`,
		append([]string{deployTool(k.t, "kubectl")}, args...)...)
}

// helmCommand returns a command of helm for the release "strandline". A command that needs a chart gets that one.
func (k *kubeAPI) helmCommand(line, chart string) *exec.Cmd {
	args := slices.Insert(strings.Fields(line), 1, "strandline")
	if args[0] == "install" || args[0] == "upgrade" || args[0] == "template" {
		args = append(args, chart)
	}
	cmd := exec.Command(helmTool(k.t), args...)
	cmd.Env = []string{"HOME=" + k.dir, "KUBECONFIG=" + k.dir + "/config"}
	return cmd
}

func (k *kubeAPI) evict(pod string) int {
	code, _ := k.call("POST", "pods/"+pod+"/eviction",
		fmt.Sprintf(`{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":%q}}`, pod))
	return code
}

// Kubernetes' own controllers create, replace and evict the pods, while a client writes.
func TestKubernetes(t *testing.T) {
	k, client := startKubernetes(t)
	if k == nil {
		return
	}
	k.createNamespace()
	k.unnamed = "strandline-1"
	require.NoDirExists(t, repoPath(t, "terraform/kubernetes"), "a script for the former path must fail")
	k.kubectl("apply", "--validate=strict", "-f", repoPath(t, "terraform/kubernetes-insecure"))

	k.until("a pod says which name is late", func() bool {
		return len(k.pods) == 3 && strings.Contains(k.pods["strandline-0"].process.output(),
			"strandline-1.strandline.logs.svc:9093 has a name that does not resolve")
	})
	first := k.pods["strandline-0"]
	require.Zero(t, k.ready())
	require.True(t, first.passes(first.Spec.Containers[0].LivenessProbe), "a pod that waits is not killed")
	require.Greater(t, first.Spec.Containers[0].ReadinessProbe.InitialDelaySeconds, 30,
		"the next pod stops only after DNS caches have expired")
	headless := k.must("GET", "services/"+first.Spec.Subdomain, "")
	require.Contains(t, kit.JSONFields(headless, "clusterIP"), "None")
	require.Contains(t, kit.JSONFields(headless, "publishNotReadyAddresses"), "true")
	for _, name := range []string{first.Spec.Subdomain, "strandline-bootstrap"} {
		var service struct {
			Spec struct{ Selector map[string]string }
		}
		k.get("services/"+name, &service)
		require.NotEmpty(t, service.Spec.Selector)
		require.Subset(t, first.Metadata.Labels, service.Spec.Selector)
	}
	k.unnamed = ""
	k.until("the cluster has formed", func() bool { return k.ready() == 3 })
	client.cli("", "topic create numbers --partitions 6")
	members := func() (nodes []string) {
		var s report.Cluster
		out := client.cli("", "cluster status --check -o json")
		require.NoError(t, json.Unmarshal([]byte(out[strings.IndexByte(out, '{'):]), &s))
		for _, n := range s.Nodes {
			nodes = append(nodes, fmt.Sprintln(n.ID, n.Host, n.Voter, n.Replicas, n.Admin, n.Directory))
		}
		return nodes
	}
	before := members()
	require.Contains(t, before[0],
		"0 strandline-0.strandline.logs.svc:9092 true 6 http://strandline-0.strandline.logs.svc:9644")
	k.beforeStop = func() { require.Equal(t, before, members(), "a pod stops only while every replica is in sync") }
	verify := kubeLoad(t, client)

	// The rolling restart also switches the tier on.
	minio := kit.StartMinIO(t, "tier")
	composePublish(t, client.site.Outside+":9000", minio.Addr)
	require.NoError(t, os.WriteFile(k.dir+"/store.env",
		[]byte(strings.Join(imageStore(minio, "http://"+client.site.Outside+":9000"), "\n")), 0o600))
	k.kubectl("create", "secret", "generic", "strandline-store", "--from-env-file=store.env")
	k.kubectl("rollout", "restart", "statefulset/strandline")
	k.until("every pod is replaced", func() bool { return k.stopped == 3 && k.ready() == 3 })
	require.Equal(t, before, members(), "only leaders have moved")

	// The evicted pod loses its volume.
	k.until("the budget allows one eviction", func() bool { return k.evict("strandline-0") == http.StatusCreated })
	require.Equal(t, http.StatusTooManyRequests, k.evict("strandline-1"))
	delete(k.claims, "data-strandline-0")
	k.until("the pod is back", func() bool { return k.stopped == 4 && k.ready() == 3 })
	require.NotEqual(t, before[0], members()[0])
	verify()
	client.fillTier()

	k.kubectl("scale", "statefulset/strandline", "--replicas=4")
	k.until("a fourth broker has joined", func() bool { return k.ready() == 4 })
	require.Contains(t, members()[3], "3 strandline-3.strandline.logs.svc:9092 false")
	first = k.pods["strandline-0"]
	first.box.cli("", "cluster rebalance --execute")
	require.NotContains(t, members()[3], " false 0 ")
	require.Contains(t, first.box.cli("", "cluster drain 3"), "cluster forget 3")
	require.Contains(t, members()[3], " false 0 ")

	// The steps of docs/kubernetes.md secure the cluster, which stops for it.
	k.kubectl("scale", "statefulset/strandline", "--replicas=0")
	k.stopAll()
	boxShell(t, k.dir, `"$1" security init --node-dir /run/secrets/strandline \
		--node '0=strandline-bootstrap.logs.svc,*.strandline.logs.svc'`, k.image.Root+k.image.Entrypoint[0])
	k.kubectl("create", "secret", "generic", "strandline-security", "--from-file=security/node-0")
	k.kubectl("apply", "--validate=strict", "-k", repoPath(t, "terraform/kubernetes-secure"))
	k.kubectl("scale", "statefulset/strandline", "--replicas=4")
	k.until("the secured cluster has formed", func() bool { return k.ready() == 4 })
	pod := k.pods["strandline-3"]
	require.True(t, pod.passes(pod.Spec.Containers[0].LivenessProbe))
	require.Contains(t, pod.box.cli("", "cluster status --check -o json"),
		"https://strandline-3.strandline.logs.svc:9644")
	client.requireLogin(k.dir+"/security", "strandline-1.strandline.logs.svc:9092")
}

const produceNumbers = "produce numbers --key-separator = --timeout 3m"

// kubeLoad is writeNumbers from a box.
func kubeLoad(t *testing.T, client *box) (verify func()) {
	cmd := client.command(slices.Concat(client.Entrypoint, strings.Fields(produceNumbers))...)
	return writeNumbers(t, cmd, client.cli, client.start)
}

// writeNumbers feeds a command of produceNumbers until verify is called, which requires each number exactly once.
func writeNumbers(
	t *testing.T, cmd *exec.Cmd, cli func(stdin, args string) string, start func(*exec.Cmd) *boxProcess,
) (verify func()) {
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	producer, workers := start(cmd), kit.NewWorkers(t)
	var sent []string
	workers.Go(func() {
		for range time.Tick(10 * time.Millisecond) {
			value := fmt.Sprintf("%06d", len(sent))
			if _, err := fmt.Fprintf(in, "%s=%[1]s\n", value); err != nil || t.Context().Err() != nil {
				return
			}
			sent = append(sent, value)
		}
	})
	return func() {
		_ = in.Close()
		workers.Wait()
		require.Zero(t, producer.wait(), producer.output())
		lines := strings.Split(strings.TrimSpace(cli("", "consume numbers --exit-at-end")), "\n")
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "strandline:") })
		slices.Sort(lines)
		require.NotEmpty(t, sent)
		require.Equal(t, sent, lines)
	}
}

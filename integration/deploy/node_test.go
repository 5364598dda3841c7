//go:build deploy

package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

const (
	nodeAddress = "10.0.0.1"
	// nodeTimeout allows for three pods in turn on a busy machine.
	nodeTimeout = 10 * time.Minute
)

// An unprivileged user can set no cgroups, so limits of CPU and memory have no effect.
const nodeKubelet = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
makeIPTablesUtilChains: false
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDomain: cluster.local
clusterDNS: [` + nodeAddress + `]
resolvConf: ""
volumePluginDir: /var/lib/volume-plugins
# The machine's disk may be nearly full, and a removed image cannot be pulled again.
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
`

const nodeContainerd = `version = 2
root = "%[1]s/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "%[2]s/kubelet/env/lib/cni"
conf_dir = "%[1]s/cni"
`

const nodeNetwork = `{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp",
"ipam": {"type": "host-local", "subnet": "10.1.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}`

// The settings of conntrack belong to the whole machine. With 0, kube-proxy leaves them alone.
const nodeProxyFlags = `--kubeconfig=config --hostname-override=node --proxy-mode=nftables --cluster-cidr=10.1.0.0/24
	--conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0`

// The caches are those of a usual cluster. Nothing is forwarded.
const nodeDNS = `.:53 {
	bind ` + nodeAddress + `
	kubernetes cluster.local {
		kubeconfig config test
		ttl 30
	}
	cache 30
}
`

// realNode is a Kubernetes with one real kubelet. It must run in a confined process.
type realNode struct {
	*kubeAPI
	home    string
	volumes int
}

// nodeImages builds the Dockerfile's last stage in podman, as startEngine does, and saves it with the tags v1 and v2.
// The node cannot pull, so it also gets images of pause and BusyBox.
func nodeImages(t *testing.T, dir string) {
	if _, err := exec.LookPath("podman"); err != nil {
		kit.MissingFrom(t, "podman", "nightly-tests")
	}
	image, work := imageBuilt(t), t.TempDir()
	boxShell(t, "", `CGO_ENABLED=0 go build -o "$1/pause/pause" ./testdata/pause`, work)
	tfWrite(t, work+"/pause/Dockerfile", "FROM scratch\nCOPY --chmod=755 pause /\nUSER 65535\nENTRYPOINT [\"/pause\"]\n")
	busybox := filepath.Join(toolsDir(t), "busybox/bin/busybox")
	if _, err := os.Stat(busybox); err != nil {
		kit.MissingFrom(t, "busybox", "nightly-tests")
	}
	boxShell(t, work, `install -D "$1" busybox/touch`, busybox)
	tfWrite(t, work+"/busybox/Dockerfile", "FROM scratch\nCOPY --chmod=755 touch /bin/\n")
	tfWrite(t, work+"/containers.conf", engineSettings)
	tfWrite(t, work+"/storage.conf", fmt.Sprintf(engineStorage, work+"/engine"))
	boxShell(t, work, `CONTAINERS_CONF=$PWD/containers.conf CONTAINERS_STORAGE_CONF=$PWD/storage.conf \
		unshare --net --mount bash -euc "$1" bash "${@:2}"`,
		`mkdir engine context; mount -t tmpfs run /run; mount -t tmpfs engine engine
		sed -n '/^FROM scratch/,$p' "$1" >context/Dockerfile
		podman build --format docker --layers=false --build-context "build=$2" -t strandline:v1 -t strandline:v2 context
		podman build -t pause:1 pause
		podman build -t busybox:1 busybox
		podman save --multi-image-archive -o "$3" strandline:v1 strandline:v2 pause:1 busybox:1; chmod 644 "$3"`,
		repoPath(t, "terraform/container/Dockerfile"), filepath.Join(image.Root, "../build"), dir+"/images.tar")
}

func startRealNode(t *testing.T, dir string) *realNode {
	boxShell(t, "", `hostname node; ip link add name node up type bridge; ip address add "$1/24" dev node
		echo 1 >/proc/sys/net/ipv4/ip_forward`, nodeAddress)
	n := &realNode{kubeAPI: startKubeAPI(t, nodeAddress, "endpointslice", "nodelifecycle"), home: dir}
	t.Setenv("PATH", filepath.Dir(deployTool(t, "containerd"))+":"+os.Getenv("PATH"))
	tfWrite(t, n.dir+"/kubelet.yaml", nodeKubelet)
	tfWrite(t, n.dir+"/containerd.toml", fmt.Sprintf(nodeContainerd, dir, toolsDir(t)))
	tfWrite(t, dir+"/cni/pods.conflist", nodeNetwork)
	tfWrite(t, n.dir+"/Corefile", nodeDNS)
	n.must("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
		`{"metadata":{"name":"kubernetes","labels":{"kubernetes.io/service-name":"kubernetes"}},"addressType":"IPv4",
		"endpoints":[{"addresses":["`+nodeAddress+`"]}],"ports":[{"name":"https","port":443}]}`)

	programs := []*boxProcess{n.startProgram("containerd", "--config=containerd.toml")}
	kit.Eventually(t, boxTimeout, "containerd answers", func() bool {
		require.True(t, programs[0].running(), programs[0].output())
		return exec.Command("ctr", "version").Run() == nil
	})
	boxShell(t, dir, `ctr --namespace=k8s.io images import images.tar`)
	programs = append(programs,
		n.startProgram("kube-scheduler", "--kubeconfig=config --leader-elect=false --secure-port=0"),
		n.startProgram("kubelet", "--kubeconfig=config --config=kubelet.yaml --root-dir="+dir+"/kubelet --node-ip="+
			nodeAddress+" --node-labels=topology.kubernetes.io/zone=zone-0"),
		n.startProgram("kube-proxy", nodeProxyFlags),
		n.startProgram("coredns", "-conf=Corefile"))
	kit.Eventually(t, boxTimeout, "the node is ready", func() bool {
		for _, p := range programs {
			require.True(t, p.running(), p.output())
		}
		_, node := n.call("GET", "/api/v1/nodes/node", "")
		return kit.HasJSONField(node, "reason", "KubeletReady")
	})
	n.createNamespace()
	t.Cleanup(n.explainFailure)
	return n
}

func (n *realNode) explainFailure() {
	if n.t.Failed() {
		n.t.Log(boxShell(n.t, n.dir, `export KUBECONFIG=config; "$1" get pods,pvc -o wide; "$1" events | tail -40
			"$1" logs -l app.kubernetes.io/name --all-containers --prefix --tail=20 || true`, deployTool(n.t, "kubectl")))
	}
}

// addVolume offers an empty folder to the next claim.
func (n *realNode) addVolume() {
	n.volumes++
	folder := fmt.Sprint(n.home, "/volume-", n.volumes)
	require.NoError(n.t, os.Mkdir(folder, 0o755))
	n.must("POST", "/api/v1/persistentvolumes",
		fmt.Sprintf(`{"metadata":{"name":%q},"spec":{"capacity":{"storage":"1Ti"},"accessModes":["ReadWriteOnce"],
		"local":{"path":%q},"nodeAffinity":{"required":{"nodeSelectorTerms":[{"matchExpressions":[
		{"key":"kubernetes.io/hostname","operator":"Exists"}]}]}}}}`, filepath.Base(folder), folder))
}

func (n *realNode) helm(line string) string {
	n.t.Helper()
	n.t.Log(time.Now().Format(time.TimeOnly), "helm", line)
	out, err := n.helmCommand(line+" --timeout="+nodeTimeout.String(), n.home+"/chart").CombinedOutput()
	require.NoError(n.t, err, "%s", out)
	return string(out)
}

// startPod starts a pod with the image, which only waits for commands. They read a file of a Secret at dir.
func (n *realNode) startPod(name, secret, dir, file string) {
	n.must("POST", "pods", fmt.Sprintf(`{"metadata":{"name":%q},"spec":{"enableServiceLinks":false,
		"volumes":[{"name":"keys","secret":{"secretName":%q}}],"containers":[{
		"name":"client","image":"localhost/strandline:v1","args":["server","--dev","--await-config=/tmp/never.properties"],
		"volumeMounts":[{"name":"keys","mountPath":%q}],"env":[{"name":"STRANDLINE_COMMAND_CONFIG","value":%q}],
		"securityContext":{"runAsNonRoot":true,"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]},
		"seccompProfile":{"type":"RuntimeDefault"}}}]}}`, name, secret, dir, dir+"/"+file))
	n.kubectl("wait", "--for=condition=Ready", "pod/"+name, "--timeout="+boxTimeout.String())
}

// followNotes gives an application its login as the chart's notes say, and writes a record with it.
func (n *realNode) followNotes(notes string) {
	block := func(after string) string {
		_, text, found := strings.Cut(notes, after)
		require.True(n.t, found, notes)
		_, text, _ = strings.Cut(text, "\n\n")
		text, _, _ = strings.Cut(text, "\n\n")
		return text + "\n"
	}
	const application = `sed "s|PASSWORD|$(cat shop.password)|; s|=ca.pem|=/shop/ca.pem|" <<<"$2" >shop.properties
		kubectl create secret generic shop --from-file=ca.pem --from-file=shop.properties`
	boxShell(n.t, n.dir, `export KUBECONFIG=$PWD/config PATH=$1:$PATH`+"\n"+block("ca.pem")+application,
		filepath.Dir(deployTool(n.t, "kubectl")), block("these settings"))
	n.startPod("shop", "shop", "/shop", "shop.properties")
	mustCapture(n.t, n.command("shop", "produce orders"), "first\n")
	require.Equal(n.t, "first\n", mustCapture(n.t, n.command("shop", "consume orders --exit-at-end"), ""))
	require.Error(n.t, n.command("shop", "topic create other").Run())
}

// command returns a command of strandline in a pod.
func (n *realNode) command(pod, args string) *exec.Cmd {
	return exec.Command(deployTool(n.t, "kubectl"), slices.Concat(
		[]string{"--kubeconfig", n.dir + "/config", "exec", "--quiet", "--stdin", pod, "--", "strandline"},
		strings.Fields(args))...)
}

// cli runs a command in the client's pod, which must succeed.
func (n *realNode) cli(stdin, args string) string {
	n.t.Helper()
	return mustCapture(n.t, n.command("client", args), stdin)
}

type nodePod struct {
	Metadata struct{ UID string }
	Status   struct {
		ContainerStatuses []struct {
			Ready        bool
			RestartCount int
		}
	}
}

// pod returns an empty one if none has that name.
func (n *realNode) pod(name string) (pod nodePod) {
	if code, text := n.call("GET", "pods/"+name, ""); code/100 == 2 {
		require.NoError(n.t, json.Unmarshal([]byte(text), &pod))
	}
	return pod
}

// replace runs kubectl, and waits until the pod's successor is ready and the cluster is healthy.
func (n *realNode) replace(name, kubectl string) {
	n.t.Log(time.Now().Format(time.TimeOnly), "kubectl", kubectl)
	old := n.pod(name).Metadata.UID
	n.kubectl(strings.Fields(kubectl)...)
	kit.Eventually(n.t, nodeTimeout, name+" is back", func() bool {
		kit.Pause(time.Second)
		pod := n.pod(name)
		containers := pod.Status.ContainerStatuses
		return pod.Metadata.UID != old && len(containers) == 1 && containers[0].Ready
	})
	n.awaitHealth()
}

func (n *realNode) awaitHealth() {
	kit.Eventually(n.t, boxTimeout, "the cluster is healthy", func() bool {
		return n.command("client", "cluster status --check").Run() == nil
	})
	for id := range 3 {
		require.Zero(n.t, n.pod(fmt.Sprint("strandline-", id)).Status.ContainerStatuses[0].RestartCount, "broker %d", id)
	}
}

// The chart runs the image in real containers. Its node has one zone, so TestHelmScheduling has the tests of zones.
func TestRealKubelet(t *testing.T) {
	prepare := func(dir string) {
		kit.Tool(t, "nft")
		boxShell(
			t,
			dir,
			`install "$1" bin; cp -r "$2" chart; chmod -R a+rX chart; install -m 644 "$3" .`,
			kit.Tool(t, "minio"),
			repoPath(t, chartDir),
			repoPath(t, "docs/kubernetes.md"),
		)
		nodeImages(t, dir)
	}
	confined(t, []string{"kubernetes", "helm", "kubelet", "containerd"}, prepare, func(dir string) {
		n := startRealNode(t, dir)
		for range 3 {
			n.addVolume()
		}
		composePublish(t, nodeAddress+":9000", kit.StartMinIO(t, "tier").Addr)
		n.kubectl("create", "secret", "generic", "strandline-store",
			"--from-literal=AWS_ACCESS_KEY_ID="+kit.MinIOUser, "--from-literal=AWS_SECRET_ACCESS_KEY="+kit.MinIOPassword)
		install := "install --wait --set image.repository=localhost/strandline,image.tag=v1,store.url=s3://tier/logs" +
			",store.region=us-east-1,store.endpoint=http://" + nodeAddress + ":9000,settings.remote.store.path.style=true"
		for key, value := range quickEviction() {
			install += ",settings." + key + "=" + value
		}
		notes := n.helm(install)
		n.startPod("client", "strandline-admin", "/run/secrets/strandline", "client.properties")
		n.followNotes(notes)
		require.Contains(t, n.helm("test --logs"), "has passed the check")
		mustCapture(t, n.command("strandline-0", "tier check --config /etc/strandline/server.properties"), "")
		require.True(t, kit.HasJSONField(n.cli("", "cluster status -o json"), "rack", "zone-0"))

		writeToTier(t, n.cli, "tiered", "none")
		require.Equal(t, imageLines(), n.cli("", "consume tiered --exit-at-end"))

		n.cli("", "topic create numbers --partitions 6")
		verify := writeNumbers(t, n.command("client", produceNumbers), n.cli,
			func(cmd *exec.Cmd) *boxProcess { return startBoxProcess(t, "", cmd) })
		n.replace("strandline-1", "delete pod strandline-1 --now")
		n.addVolume()
		n.replace("strandline-0", "delete --wait=false pvc/data-strandline-0 pod/strandline-0")
		require.Equal(t, "volume-4", n.kubectl("get", "pvc/data-strandline-0", "-o=jsonpath={.spec.volumeName}"))

		n.helm("upgrade --wait --reuse-values --set image.tag=v2" +
			",tableWriters.lake.topics={orders},tableWriters.lake.warehouse=s3://tier/tables")
		n.awaitHealth()
		n.kubectl("wait", "--for=condition=Complete", "job", "--all", "--timeout="+nodeTimeout.String())
		kit.Eventually(t, nodeTimeout, "the table writer has read its topic", func() bool {
			kit.Pause(2 * time.Second)
			return strings.Contains(n.cli("", "group list"), "strandline-table-orders")
		})
		require.Equal(t, slices.Repeat([]string{"localhost/strandline:v2"}, 3), strings.Fields(
			n.kubectl(
				"get",
				"pods",
				"-l=app.kubernetes.io/name=strandline",
				"-o=jsonpath={.items[*].spec.containers[0].image}",
			),
		))
		n.rejoin()
		verify()
		require.Equal(t, imageLines(), n.cli("", "consume tiered --exit-at-end"))
		n.loseTwoVolumes()
	})
}

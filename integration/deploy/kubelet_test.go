//go:build deploy

package deploy

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// kubePod has the fields of a Pod that the kubelet acts on.
type kubePod struct {
	Metadata struct {
		Name, Namespace, DeletionTimestamp string
		Labels                             map[string]string
	}
	Spec struct {
		Hostname, Subdomain, NodeName     string
		RestartPolicy, ServiceAccountName string
		SecurityContext                   struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
		Volumes                           []kubeVolume
		InitContainers, Containers        []kubeContainer
	}
}

type kubeVolume struct {
	Name                  string
	ConfigMap, Secret     kubeFiles
	PersistentVolumeClaim struct{ ClaimName string }
	EmptyDir              *struct{}
	Projected             struct{ Sources []kubeVolume }
	ServiceAccountToken   struct{ Path string }
}

// kubeFiles is the ConfigMap or Secret of a volume. Only a Secret outside a projection has a SecretName.
type kubeFiles struct {
	Name, SecretName string
	Items            []struct{ Key, Path string }
}

// of returns the files that the volume takes of an object's data.
func (f kubeFiles) of(data map[string]string) map[string]string {
	if f.Items == nil {
		return data
	}
	files := map[string]string{}
	for _, item := range f.Items {
		if text, found := data[item.Key]; found {
			files[item.Path] = text
		}
	}
	return files
}

type kubeContainer struct {
	Image   string
	Args    []string
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Env     []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                  []struct{ Name, MountPath string }
	ReadinessProbe, LivenessProbe kubeProbe
}

type kubeProbe struct {
	HTTPGet             struct{ Scheme, Path, Port string }
	InitialDelaySeconds int // the kubelet here does not wait, because its DNS is stale only for kubeStale
}

// kubeRun is a pod that runs.
type kubeRun struct {
	kubePod
	box     *box
	process *boxProcess
	began   time.Time
	ready   bool
}

// kubelet stands in for scheduler, kubelet and DNS. It runs the API server's pods in
// boxes, each at a new address.
type kubelet struct {
	*kubeAPI
	network    *boxNetwork
	image      imageConfig
	pods       map[string]*kubeRun
	claims     map[string]string // the folder of each volume
	unnamed    string            // the pod that gets no DNS record
	pending    string            // the pod that is not started
	unpullable string            // the image whose pods are not started
	onlyHooks  bool              // no broker is started
	binaries   map[string]string // the servers of images that do not have this checkout's
	nodes      int               // how many of the three nodes get pods
	stopped    int
	jobHasRun  bool
	logs       sync.Map     // the output of each pod that has run to its end
	nodePorts  map[int]bool // the node ports that are open
	// beforeStop is called when Kubernetes has asked to stop a pod.
	beforeStop func()
}

// startKubernetes starts a control plane with a node in each of three zones, and returns a
// box for clients too. Like kit.Isolated, it returns nil in the test's outer process.
func startKubernetes(t *testing.T) (*kubelet, *box) {
	for _, tool := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "openssl"} {
		deployTool(t, tool)
	}
	kit.Tool(t, "minio")
	image, inside := imageIsolated(t)
	if !inside {
		return nil, nil
	}
	network := newBoxNetwork(t, "logs.svc.cluster.local svc.cluster.local cluster.local")
	client := network.add(image)
	client.Env = append(client.Env,
		"STRANDLINE_BOOTSTRAP=strandline-0.strandline:9092,strandline-1.strandline:9092,strandline-2.strandline:9092")
	k := &kubelet{
		kubeAPI:    startKubeAPI(t, client.site.Outside),
		network:    network,
		image:      image,
		nodes:      3,
		pods:       map[string]*kubeRun{},
		claims:     map[string]string{},
		nodePorts:  map[int]bool{},
		beforeStop: func() {},
	}
	// The API server asks for /containerLogs/NAMESPACE/POD/CONTAINER.
	logs := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := k.logs.Load(path.Base(path.Dir(r.URL.Path)))
		fmt.Fprint(w, text)
	}))
	t.Cleanup(logs.Close)
	composePublish(t, client.site.Outside+":10250", logs.Listener.Addr().String())
	for i := range 3 {
		k.must("POST", "/api/v1/nodes",
			fmt.Sprintf(`{"metadata":{"name":"node-%d","labels":{"topology.kubernetes.io/zone":"zone-%[1]d"}},
			"status":{"addresses":[{"type":"InternalIP","address":%q}]}}`, i, client.site.Outside))
	}
	return k, client
}

// kubeStale is how long DNS still gives a pod's former address.
const kubeStale = 500 * time.Millisecond

// until does the kubelet's work until done.
func (k *kubelet) until(what string, done func() bool) {
	k.t.Helper()
	k.untilWithin(boxTimeout, what, done)
}

func (k *kubelet) untilWithin(limit time.Duration, what string, done func() bool) {
	k.t.Helper()
	k.t.Log(time.Now().Format(time.TimeOnly), "until", what)
	kit.Eventually(k.t, limit, what, func() bool {
		var list struct{ Items []kubePod }
		k.get("pods", &list)
		k.routeServices()
		for _, pod := range list.Items {
			switch run := k.pods[pod.Metadata.Name]; {
			case run == nil &&
				(pod.Spec.NodeName != "" || pod.Metadata.Name == k.pending || pod.Spec.Containers[0].Image == k.unpullable):
			case run == nil && k.onlyHooks && pod.Spec.RestartPolicy != "Never":
			// This kubelet restarts nothing, so a Job waits for the brokers, and a table writer for its rights.
			case run == nil && pod.Spec.RestartPolicy == "OnFailure" && k.ready() < 3:
			case run == nil && pod.Metadata.Labels["app.kubernetes.io/component"] != "" && !k.jobHasRun:
			case run == nil:
				k.start(pod)
			case pod.Metadata.DeletionTimestamp != "":
				k.stop(run)
			default:
				k.watch(run)
			}
		}
		return done()
	})
}

func (k *kubelet) ready() (count int) {
	for _, run := range k.pods {
		if run.ready {
			count++
		}
	}
	return count
}

func (k *kubelet) start(pod kubePod) {
	name := pod.Metadata.Name
	b, process := k.launch(pod)
	if pod.Spec.RestartPolicy == "Always" {
		k.pods[name] = &kubeRun{kubePod: pod, box: b, process: process, began: time.Now()}
		return
	}
	if pod.Spec.RestartPolicy == "OnFailure" {
		require.Zero(k.t, process.wait(), process.output())
		k.jobHasRun = true
	}
	phase := map[bool]string{true: "Succeeded", false: "Failed"}[process.wait() == 0]
	k.logs.Store(name, process.output())
	k.must("PATCH", "pods/"+name+"/status", fmt.Sprintf(`{"status":{"phase":%q}}`, phase))
}

// launch runs a pod's containers in turn, and returns the last one's process.
func (k *kubelet) launch(pod kubePod) (*box, *boxProcess) {
	name, user := pod.Metadata.Name, pod.Spec.SecurityContext
	ordinal, _ := strconv.Atoi(pod.Metadata.Labels["apps.kubernetes.io/pod-index"])
	pod.Spec.NodeName = fmt.Sprint("node-", ordinal%k.nodes)
	k.must("POST", "pods/"+name+"/binding",
		fmt.Sprintf(`{"metadata":{"name":%q},"target":{"name":%q}}`, name, pod.Spec.NodeName))
	b := k.network.add(k.image)
	if binary := k.binaries[pod.Spec.Containers[0].Image]; binary != "" {
		boxShell(k.t, "", `install "$1" "$2"`, binary, b.Root+b.Entrypoint[0])
	}
	b.User = syscall.Credential{Uid: user.RunAsUser, Gid: user.RunAsGroup, Groups: []uint32{user.FSGroup}}
	imageEnv := append(b.Env, "KUBERNETES_SERVICE_HOST="+b.site.Outside, "KUBERNETES_SERVICE_PORT=443")
	var process *boxProcess
	for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if process != nil {
			require.Zero(k.t, process.wait(), process.output())
		}
		env := k.environment(pod, container)
		b.Cmd, b.Env = nil, slices.Clone(imageEnv)
		for _, arg := range container.Args {
			b.Cmd = append(b.Cmd, kubeExpand(arg, env))
		}
		for key, value := range env {
			b.Env = append(b.Env, key+"="+value)
		}
		for _, mount := range container.VolumeMounts {
			i := slices.IndexFunc(pod.Spec.Volumes, func(v kubeVolume) bool { return v.Name == mount.Name })
			k.mount(b, pod, pod.Spec.Volumes[i], mount.MountPath)
		}
		process = b.serve()
	}
	return b, process
}

func (k *kubelet) mount(b *box, pod kubePod, v kubeVolume, at string) {
	var files map[string]string
	switch claim, group := v.PersistentVolumeClaim.ClaimName, fmt.Sprint(pod.Spec.SecurityContext.FSGroup); {
	case v.Secret.SecretName+v.Secret.Name != "":
		files = v.Secret.of(k.secret(v.Secret.SecretName + v.Secret.Name))
	case v.ConfigMap.Name != "":
		files = v.ConfigMap.of(k.data("configmaps/" + v.ConfigMap.Name))
	case v.ServiceAccountToken.Path != "":
		var response struct{ Status struct{ Token string } }
		require.NoError(k.t,
			json.Unmarshal([]byte(k.must("POST", "serviceaccounts/"+pod.Spec.ServiceAccountName+"/token", "{}")), &response))
		files = map[string]string{v.ServiceAccountToken.Path: response.Status.Token}
	case v.EmptyDir != nil:
		boxShell(k.t, "", `install -d -m 2775 -g "$1" "$2"`, group, b.Root+at)
	case claim != "":
		if k.claims[claim] == "" {
			k.claims[claim] = k.t.TempDir()
			boxShell(k.t, k.claims[claim], `mkdir -m 700 lost+found; chgrp "$1" .; chmod 2775 .`, group)
		}
		k.claims[claim] = b.mount(k.claims[claim], at)
	}
	for _, source := range v.Projected.Sources {
		k.mount(b, pod, source, at)
	}
	for file, text := range files {
		b.write(at+"/"+file, text)
	}
}

// routeServices stands in for a cloud, ExternalDNS and kube-proxy. A load balancer is the name
// SERVICE.lb.test for a pod's address. A node port leads to the first pod that it finds, for good.
func (k *kubelet) routeServices() {
	var list struct {
		Items []struct {
			Metadata struct {
				Name        string
				Annotations map[string]string
			}
			Spec struct {
				Type     string
				Selector map[string]string
				Ports    [1]struct{ NodePort, TargetPort int }
			}
			Status struct{ LoadBalancer struct{ Ingress []any } }
		}
	}
	k.get("services", &list)
	for _, service := range list.Items {
		name, port := service.Metadata.Name, service.Spec.Ports[0]
		if service.Spec.Type == "LoadBalancer" && service.Status.LoadBalancer.Ingress == nil {
			k.must("PATCH", "services/"+name+"/status",
				`{"status":{"loadBalancer":{"ingress":[{"hostname":"`+name+`.lb.test"}]}}}`)
		}
		for _, run := range k.pods {
			labels := maps.Clone(run.Metadata.Labels)
			maps.Copy(labels, service.Spec.Selector)
			switch {
			case !maps.Equal(labels, run.Metadata.Labels) || run.port("external") != port.TargetPort:
			case service.Spec.Type == "LoadBalancer":
				k.network.names.Store(name+".lb.test.", run.box.address)
				k.network.names.Store(service.Metadata.Annotations["external-dns.alpha.kubernetes.io/hostname"]+".",
					run.box.address)
			case service.Spec.Type == "NodePort" && !k.nodePorts[port.NodePort]:
				k.nodePorts[port.NodePort] = true
				composePublish(k.t, fmt.Sprint(run.box.site.Outside, ":", port.NodePort),
					fmt.Sprint(run.box.address, ":", port.TargetPort))
			}
		}
	}
}

func (k *kubelet) secret(name string) map[string]string {
	data := k.data("secrets/" + name)
	for key, text := range data {
		value, err := base64.StdEncoding.DecodeString(text)
		require.NoError(k.t, err)
		data[key] = string(value)
	}
	return data
}

var kubeReference = regexp.MustCompile(`\$\(\w+\)`)

func kubeExpand(text string, env map[string]string) string {
	return kubeReference.ReplaceAllStringFunc(text, func(s string) string { return env[strings.Trim(s, "$()")] })
}

func (k *kubelet) environment(pod kubePod, container kubeContainer) map[string]string {
	env := map[string]string{}
	// The manifest switches service links off, but a user's own may not.
	for _, service := range []string{"STRANDLINE", "STRANDLINE_BOOTSTRAP", "STRANDLINE_0", "STRANDLINE_ADMIN"} {
		for suffix, value := range map[string]string{
			"SERVICE_HOST":        "127.0.0.1",
			"SERVICE_PORT":        "9092",
			"SERVICE_PORT_KAFKA":  "9092",
			"PORT":                "tcp://127.0.0.1:9092",
			"PORT_9092_TCP":       "tcp://127.0.0.1:9092",
			"PORT_9092_TCP_PROTO": "tcp",
			"PORT_9092_TCP_PORT":  "9092",
			"PORT_9092_TCP_ADDR":  "127.0.0.1",
		} {
			env[service+"_"+suffix] = value
		}
	}
	for _, from := range container.EnvFrom {
		maps.Copy(env, k.secret(from.SecretRef.Name))
	}
	fields := map[string]string{
		"metadata.name":      pod.Metadata.Name,
		"metadata.namespace": pod.Metadata.Namespace,
		"spec.nodeName":      pod.Spec.NodeName,
	}
	for label, value := range pod.Metadata.Labels {
		fields["metadata.labels['"+label+"']"] = value
	}
	for _, e := range container.Env {
		env[e.Name] = fields[e.ValueFrom.FieldRef.FieldPath] + kubeExpand(e.Value, env)
	}
	return env
}

// watch publishes a pod's name and readiness.
func (k *kubelet) watch(run *kubeRun) {
	name := run.Metadata.Name
	require.True(k.t, run.process.running(), "%s has ended: %s", name, run.process.output())
	if name != k.unnamed && time.Since(run.began) > kubeStale {
		k.network.names.Store(fmt.Sprintf("%s.%s.%s.svc.cluster.local.", run.Spec.Hostname, run.Spec.Subdomain,
			run.Metadata.Namespace), run.box.address)
	}
	if ready := run.passes(run.Spec.Containers[0].ReadinessProbe); ready != run.ready {
		run.ready = ready
		k.must("PATCH", "pods/"+name+"/status",
			fmt.Sprintf(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":%q,"lastTransitionTime":%q}]}}`,
				map[bool]string{true: "True", false: "False"}[ready], time.Now().Format(time.RFC3339)))
	}
}

// port returns the number of a named port, or 0.
func (r *kubeRun) port(name string) int {
	for _, port := range r.Spec.Containers[0].Ports {
		if port.Name == name {
			return port.ContainerPort
		}
	}
	return 0
}

// passes is false for a pod without that probe, so only brokers count as ready.
func (r *kubeRun) passes(probe kubeProbe) bool {
	resp, err := kubeHTTP.Get(fmt.Sprintf("%s://%s:%d%s", probe.HTTPGet.Scheme, r.box.address, r.port(probe.HTTPGet.Port),
		probe.HTTPGet.Path))
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// stop ends a pod. Packets to its address get no answer from then on.
func (k *kubelet) stop(run *kubeRun) {
	k.beforeStop()
	run.process.stop()
	k.remove(run)
}

// stopAll ends the pods at the same time, as a scale to zero does.
func (k *kubelet) stopAll() {
	for _, run := range k.pods {
		require.NoError(k.t, run.process.cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, run := range k.pods {
		require.Zero(k.t, run.process.wait())
		k.remove(run)
	}
}

func (k *kubelet) remove(run *kubeRun) {
	boxShell(k.t, "", `"$@" ip link delete eth0`, run.box.site.Wrapper...)
	k.must("DELETE", "pods/"+run.Metadata.Name+"?gracePeriodSeconds=0", "")
	delete(k.pods, run.Metadata.Name)
	k.stopped++
}

//go:build deploy

package deploy

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"syscall"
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
		Hostname, Subdomain string
		SecurityContext     struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
		Volumes             []struct {
			Name                  string
			ConfigMap             struct{ Name string }
			Secret                struct{ SecretName string }
			PersistentVolumeClaim struct{ ClaimName string }
		}
		Containers [1]struct {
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
	}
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
	network *boxNetwork
	image   imageConfig
	pods    map[string]*kubeRun
	claims  map[string]string // the folder of each volume
	unnamed string            // the pod that gets no DNS record
	stopped int
	// beforeStop is called when Kubernetes has asked to stop a pod.
	beforeStop func()
}

// kubeStale is how long DNS still gives a pod's former address.
const kubeStale = 500 * time.Millisecond

// until does the kubelet's work until done.
func (k *kubelet) until(what string, done func() bool) {
	k.t.Helper()
	k.t.Log(time.Now().Format(time.TimeOnly), "until", what)
	kit.Eventually(k.t, boxTimeout, what, func() bool {
		var list struct{ Items []kubePod }
		k.get("pods", &list)
		for _, pod := range list.Items {
			switch run := k.pods[pod.Metadata.Name]; {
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
	name, user := pod.Metadata.Name, pod.Spec.SecurityContext
	k.must("POST", "pods/"+name+"/binding", fmt.Sprintf(`{"metadata":{"name":%q},"target":{"name":"node"}}`, name))
	b := k.network.add(k.image)
	b.User = syscall.Credential{Uid: user.RunAsUser, Gid: user.RunAsGroup, Groups: []uint32{user.FSGroup}}
	b.Cmd = pod.Spec.Containers[0].Args
	for key, value := range k.environment(pod) {
		b.Env = append(b.Env, key+"="+value)
	}
	for _, mount := range pod.Spec.Containers[0].VolumeMounts {
		for _, v := range pod.Spec.Volumes {
			switch claim := v.PersistentVolumeClaim.ClaimName; {
			case v.Name != mount.Name:
			case v.Secret.SecretName != "":
				for file, text := range k.secret(v.Secret.SecretName) {
					b.write(mount.MountPath+"/"+file, text)
				}
			case claim == "":
				for file, text := range k.data("configmaps/" + v.ConfigMap.Name) {
					b.write(mount.MountPath+"/"+file, text)
				}
			default:
				if k.claims[claim] == "" {
					k.claims[claim] = k.t.TempDir()
					boxShell(k.t, k.claims[claim], `mkdir -m 700 lost+found; chgrp "$1" .; chmod 2775 .`, fmt.Sprint(user.FSGroup))
				}
				k.claims[claim] = b.mount(k.claims[claim], mount.MountPath)
			}
		}
	}
	k.pods[name] = &kubeRun{kubePod: pod, box: b, process: b.serve(), began: time.Now()}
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

func (k *kubelet) environment(pod kubePod) map[string]string {
	env := map[string]string{}
	// The manifest switches service links off, but a user's own may not.
	for _, service := range []string{"STRANDLINE", "STRANDLINE_BOOTSTRAP", "STRANDLINE_0", "STRANDLINE_ADMIN"} {
		for suffix, value := range map[string]string{
			"SERVICE_HOST": "127.0.0.1", "SERVICE_PORT": "9092", "SERVICE_PORT_KAFKA": "9092", "PORT": "tcp://127.0.0.1:9092",
			"PORT_9092_TCP": "tcp://127.0.0.1:9092", "PORT_9092_TCP_PROTO": "tcp", "PORT_9092_TCP_PORT": "9092", "PORT_9092_TCP_ADDR": "127.0.0.1",
		} {
			env[service+"_"+suffix] = value
		}
	}
	for _, from := range pod.Spec.Containers[0].EnvFrom {
		maps.Copy(env, k.secret(from.SecretRef.Name))
	}
	fields := map[string]string{"metadata.name": pod.Metadata.Name, "metadata.namespace": pod.Metadata.Namespace}
	for label, value := range pod.Metadata.Labels {
		fields["metadata.labels['"+label+"']"] = value
	}
	for _, e := range pod.Spec.Containers[0].Env {
		env[e.Name] = fields[e.ValueFrom.FieldRef.FieldPath] + kubeReference.ReplaceAllStringFunc(e.Value, func(s string) string {
			return env[strings.Trim(s, "$()")]
		})
	}
	return env
}

// watch publishes a pod's name and readiness.
func (k *kubelet) watch(run *kubeRun) {
	name := run.Metadata.Name
	require.True(k.t, run.process.running(), "%s has ended", name)
	if name != k.unnamed && time.Since(run.began) > kubeStale {
		k.network.names.Store(fmt.Sprintf("%s.%s.%s.svc.cluster.local.", run.Spec.Hostname, run.Spec.Subdomain, run.Metadata.Namespace), run.box.address)
	}
	if ready := run.passes(run.Spec.Containers[0].ReadinessProbe); ready != run.ready {
		run.ready = ready
		k.must("PATCH", "pods/"+name+"/status", fmt.Sprintf(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":%q,"lastTransitionTime":%q}]}}`,
			map[bool]string{true: "True", false: "False"}[ready], time.Now().Format(time.RFC3339)))
	}
}

func (r *kubeRun) passes(probe kubeProbe) bool {
	for _, port := range r.Spec.Containers[0].Ports {
		if port.Name != probe.HTTPGet.Port {
			continue
		}
		if resp, err := kubeHTTP.Get(fmt.Sprintf("%s://%s:%d%s", probe.HTTPGet.Scheme, r.box.address, port.ContainerPort, probe.HTTPGet.Path)); err == nil {
			_ = resp.Body.Close()
			return resp.StatusCode == http.StatusOK
		}
	}
	return false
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

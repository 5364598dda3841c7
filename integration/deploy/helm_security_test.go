//go:build deploy

package deploy

import (
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"strandline/integration/kit"
)

const (
	helmOpen    = " --set security.enabled=false"
	keepOpen    = "set security.enabled=false"
	keepSecured = "set security.enabled=true"
	securityPod = "strandline-security-check"
	// lastOpenRelease is 0.15, the last whose chart was open by default and had no hook for keys.
	lastOpenRelease = "9071d784"
)

// keys returns the files of each Secret that the hook has made.
func (h *helmRelease) keys() map[string]map[string]string {
	var list struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	h.get("secrets?labelSelector=app.kubernetes.io/managed-by=strandline-hook", &list)
	keys := map[string]map[string]string{}
	for _, item := range list.Items {
		keys[item.Metadata.Name] = h.secret(item.Metadata.Name)
	}
	return keys
}

// requireLogin logs in with the administrator's password from the hook.
func (h *helmRelease) requireLogin(broker string) {
	h.t.Helper()
	dir, admin := h.dir+"/from-hook", h.secret("strandline-admin")
	tfWrite(h.t, dir+"/admin/ca.pem", admin["ca.pem"])
	tfWrite(h.t, dir+"/admin/client.properties", fmt.Sprintf(`security.protocol=SASL_SSL
ssl.truststore.location=%s/admin/ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password=%q;`,
		dir, admin["password"]))
	h.client.requireLogin(dir, broker)
}

// renderHook creates the security hook's account as Argo CD would, and returns the hook's pod.
func (h *helmRelease) renderHook(flags string) object {
	out, err := tfCapture(h.helmCommand("template -n logs --kube-version=1.34.0 -s templates/security.yaml"+flags,
		repoPath(h.t, chartDir)))
	require.NoError(h.t, err, out)
	objects := chartObjects(h.t, out)
	pod := objects["Pod/"+securityPod].(object)
	delete(objects, "Pod/"+securityPod)
	h.create("apply", slices.Collect(maps.Values(objects))...)
	return pod
}

func (h *helmRelease) create(verb string, objects ...any) {
	text, err := yaml.Marshal(object{"apiVersion": "v1", "kind": "List", "items": objects})
	require.NoError(h.t, err)
	tfWrite(h.t, h.dir+"/objects.yaml", string(text))
	h.kubectl(verb, "-f", "objects.yaml")
}

// runHook runs the security hook without Helm's lookup. It returns the log, and whether the hook passed.
func (h *helmRelease) runHook(flags string) (string, bool) {
	h.create("create", h.renderHook(flags))
	var pod struct{ Status struct{ Phase string } }
	h.until("the hook has ended", func() bool {
		h.get("pods/"+securityPod, &pod)
		return pod.Status.Phase != "Pending"
	})
	h.must("DELETE", "pods/"+securityPod+"?gracePeriodSeconds=0", "")
	log, _ := h.logs.Load(securityPod)
	return log.(string), pod.Status.Phase == "Succeeded"
}

func (h *helmRelease) hookRefuses(flags, why string) {
	h.t.Helper()
	keys, record := h.keys(), h.data("configmaps/strandline-security")
	log, passed := h.runHook(flags)
	require.False(h.t, passed, log)
	require.Contains(h.t, log, why)
	require.Equal(h.t, keys, h.keys())
	require.Equal(h.t, record, h.data("configmaps/strandline-security"))
}

// awaitNoPods waits until Kubernetes has deleted pods that have never started.
func (h *helmRelease) awaitNoPods() {
	h.until("the pods are gone", func() bool { return !strings.Contains(h.must("GET", "pods", ""), "pod-index") })
}

// The hook against the real API server, with its own account. No broker starts.
func TestHelmKeys(t *testing.T) {
	helmTool(t)
	k, client := startKubernetes(t)
	if k == nil {
		return
	}
	k.createNamespace()
	k.onlyHooks = true
	h := &helmRelease{kubelet: k, client: client}

	h.refused("install --set external.type=LoadBalancer", "needs external.domain")
	require.Empty(t, h.keys())
	notes := h.helm("upgrade --reset-values")
	first := h.keys()
	require.ElementsMatch(
		t,
		[]string{"strandline-ca", "strandline-security", "strandline-admin", "strandline-prometheus"},
		slices.Collect(maps.Keys(first)),
	)
	log, _ := h.logs.Load(securityPod)
	require.NotContains(t, notes+log.(string), first["strandline-admin"]["password"])
	require.Equal(t, first["strandline-ca"]["ca.pem"], h.data("configmaps/strandline-security")["ca.crt"])
	require.Contains(t, notes, "get configmap strandline-security")
	// The namespace has the policy "restricted", whose warning would fail this.
	h.kubectl("label", "namespace", "logs", "pod-security.kubernetes.io/warn=restricted")
	h.kubectl("apply", "--dry-run=server", "-f", h.writeTopicsJob())
	code, _ := h.call("GET", "serviceaccounts/"+securityPod, "")
	require.Equal(t, http.StatusNotFound, code, "the account ends with the hook")

	h.refused("upgrade --set upgrade.overrideReason=a,security.convertReason=a"+helmOpen, keepSecured)
	h.hookRefuses(" --set upgrade.overrideReason=a,security.convertReason=a"+helmOpen, keepSecured)

	h.kubectl("annotate", "secret", "strandline-security", "mine=kept")
	_, passed := h.runHook(" --set external.type=NodePort,external.domain=example.com")
	require.True(t, passed)
	require.NotEqual(t, first["strandline-security"]["node.pem"], h.secret("strandline-security")["node.pem"])
	require.Equal(t, first["strandline-ca"], h.secret("strandline-ca"))
	require.Contains(t, h.must("GET", "secrets/strandline-security", ""), `"kept"`)
	for _, request := range []string{"list secrets", "create secrets", "get secrets/strandline-store"} {
		require.Equal(
			t,
			"no",
			boxShell(t, h.dir, `"$1" --kubeconfig=config --cache-dir=cache auth can-i $2 --as "$3" || true`,
				deployTool(t, "kubectl"), request, "system:serviceaccount:logs:"+securityPod),
			request,
		)
	}

	h.helm("uninstall")
	h.awaitNoPods()
	require.Len(t, h.keys(), 4)
	h.refused("install --no-hooks"+helmOpen, keepSecured)
	h.kubectl("delete", "secrets", "-l", "app.kubernetes.io/name=strandline")
	h.refused("install --no-hooks"+helmOpen, keepSecured)
	h.hookRefuses("", "For new keys")
	h.hookRefuses(helmOpen, keepSecured)

	// Several hooks at once agree on one authority.
	pod := h.renderHook(" --set security.convertReason=lost")
	h.create("create", pod)
	var hook kubePod
	h.get("pods/"+securityPod, &hook)
	b, process := h.launch(hook)
	processes := []*boxProcess{process, b.serve(), b.serve(), b.serve()}
	for _, p := range processes {
		require.Zero(t, p.wait(), p.output())
	}
	require.Len(t, h.keys(), 4)
	require.NotEqual(t, first["strandline-ca"], h.secret("strandline-ca"))
	for name, files := range h.keys() {
		require.Equal(t, h.secret("strandline-ca")["ca.pem"], files["ca.pem"], name)
	}
}

// writeTopicsJob saves the Job of "Declaring topics", and returns its file.
func (h *helmRelease) writeTopicsJob() string {
	_, job, _ := strings.Cut(repoText(h.t, "docs/kubernetes.md"), "```yaml\n")
	job, _, _ = strings.Cut(job, "```")
	tfWrite(h.t, h.dir+"/job.yaml", job)
	return "job.yaml"
}

// earlierRelease is a commit with its server.
type earlierRelease struct{ commit, binary string }

// buildEarlier must run before newHelmRelease, in whose private network Go could download nothing.
func buildEarlier(t *testing.T, commit string) earlierRelease {
	helmTool(t)
	binary, found := kit.EarlierBuild(t, commit)
	if !found {
		t.Skip("this checkout lacks " + commit)
	}
	return earlierRelease{commit, binary}
}

// installEarlier installs the chart of a release with its binary, and writes a record.
func (h *helmRelease) installEarlier(earlier earlierRelease, flags string) {
	h.binaries = map[string]string{"strandline:previous": earlier.binary}
	dir := h.t.TempDir()
	boxShell(h.t, repoPath(h.t), `git archive "$1" terraform/helm | tar -x -C "$2"`, earlier.commit, dir)
	h.chart = filepath.Join(dir, chartDir)
	h.helm("install --set image.tag=previous" + h.store + flags)
	h.chart = ""
	h.await(3, 0)
	h.pods["strandline-0"].box.cli("kept\n", "produce before")
}

// reinstall is the manual's upgrade from a release that cannot run beside this one.
func (h *helmRelease) reinstall(flags string) {
	h.stopAfter(func() { h.helm("uninstall") })
	h.helm("install" + h.store + flags)
	h.await(3, 3)
}

func (h *helmRelease) requireRecord() {
	require.Contains(h.t, h.exec("consume before --exit-at-end"), "kept")
}

// convert runs the steps of "Converting a cluster", with further flags for Helm.
func (h *helmRelease) convert(flags string) {
	stop, _, _ := strings.Cut(strings.TrimSpace(manualBlocks(h.t, "Converting a cluster")[0]), "\n")
	stopped := h.stopped
	var deleting *boxProcess
	h.stopAfter(func() {
		args := slices.Concat([]string{"--kubeconfig=config", "--cache-dir=cache"}, strings.Fields(stop)[1:])
		cmd := exec.Command(deployTool(h.t, "kubectl"), args...)
		cmd.Dir = h.dir
		deleting = startBoxProcess(h.t, "", cmd)
	})
	require.Zero(h.t, deleting.wait(), deleting.output())
	h.helm("upgrade" + h.store + flags)
	h.await(3, stopped+3)
	h.requireRecord()
}

// An open cluster of 0.15 stays open, until it is converted on purpose.
func TestHelmKeepsAnOpenCluster(t *testing.T) {
	earlier := buildEarlier(t, lastOpenRelease)
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	h.installEarlier(earlier, "")
	const reasons = " --set upgrade.overrideReason=a,security.convertReason=a"
	h.refused("upgrade"+h.store, keepOpen)
	h.refused("upgrade --no-hooks"+h.store+reasons, keepOpen)
	h.hookRefuses(reasons, keepOpen)
	h.reinstall(helmOpen)
	require.Contains(t, h.client.cli("", "consume before --exit-at-end"), "kept")
	require.Empty(t, h.keys())

	const broker = "strandline-1.strandline.logs.svc:9092"
	h.convert(" --set security.convertReason=secure")
	h.requireLogin(broker)
	h.helm("test")

	h.kubectl("delete", "secret", "strandline-security", "strandline-ca")
	h.refused("upgrade --reuse-values", "For new keys")
	h.convert(" --set security.convertReason=lost")
	require.Contains(t, manualBlocks(t, "Converting a cluster")[1], "strandline user set admin")
	h.pods["strandline-0"].box.cli(h.secret("strandline-admin")["password"], "user set admin")
	h.requireLogin(broker)

	h.exec("acl grant --principal shop --producer --topic before")
	h.convert(
		" --set security.convertReason=open,settings.authorizer.report.only=true,settings.super.users=User:ANONYMOUS" +
			",settings.authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer" + helmOpen,
	)
	require.Contains(t, h.client.cli("", "consume before --exit-at-end"), "kept")
	h.refused("rollback", keepOpen)
	h.stopAfter(func() { h.helm("uninstall") })
	h.refused("install --no-hooks"+h.store, keepOpen)
	h.kubectl("delete", "pod", securityPod) // of the refused rollback
	h.hookRefuses("", keepOpen)
}

// A cluster of 0.15, secured with the user's own Secret, keeps that Secret. It needs no domain.
func TestHelmKeepsTheUsersKeys(t *testing.T) {
	earlier := buildEarlier(t, lastOpenRelease)
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	script := strings.Replace(manualBlocks(t, "TLS and logins")[0], "$NAMES", "$NAMES,*.lb.test", 1)
	boxShell(t, h.dir, `export KUBECONFIG=config HOME=$PWD PATH=$1:$2:$PATH`+script,
		h.image.Root+"/usr/bin", filepath.Dir(deployTool(t, "kubectl")))
	own := h.must("GET", "secrets/strandline-security", "")
	const external = " --set external.type=LoadBalancer"
	h.installEarlier(earlier, " --set security.enabled=true"+external)

	h.refused("upgrade --set upgrade.overrideReason=a"+h.store+helmOpen, keepSecured)
	h.refused("upgrade --set tableWriters.a.topics={t},tableWriters.a.warehouse=w"+h.store+external,
		"tableWriters.a.clientSecretName")
	h.reinstall(external)
	h.requireRecord()
	h.client.requireLogin(h.dir+"/security", "strandline-external.lb.test:9095")
	require.Equal(t, own, h.must("GET", "secrets/strandline-security", ""))
	require.Empty(t, h.keys())
	require.Equal(t, h.secret("strandline-security")["ca.pem"], h.data("configmaps/strandline-security")["ca.crt"])

	// The chart of 0.15 leaves no record.
	h.stopAfter(func() { h.helm("uninstall") })
	h.must("DELETE", "configmaps/strandline-security", "")
	h.refused("install --no-hooks"+h.store+helmOpen, keepSecured)
	h.hookRefuses(helmOpen, keepSecured)
}

// A secured cluster of the previous release gets the new names under its authority, and can go back.
func TestHelmUpgradesASecuredCluster(t *testing.T) {
	kit.OnlyLong(t)
	earlier := buildEarlier(t, kit.PreviousRelease)
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	h.installEarlier(earlier, "")
	before := h.keys()
	h.helm("upgrade" + h.store)
	h.await(3, 3)
	h.requireRecord()
	after := h.keys()
	delete(before["strandline-security"], "node.pem")
	delete(after["strandline-security"], "node.pem")
	require.Equal(t, before, after)
	require.Equal(t, before["strandline-ca"]["ca.pem"], h.data("configmaps/strandline-security")["ca.crt"])
	h.requireLogin("strandline-1.strandline:9092")
	h.requireScrapes()

	h.helm("rollback 1")
	h.await(3, 6)
	h.requireRecord()
}

// requireScrapes runs Prometheus with the job of "Tables and monitoring", and with the pods' name server.
func (h *helmRelease) requireScrapes() {
	var pods []string
	for name := range h.pods {
		pods = append(pods, name+".strandline.logs.svc.cluster.local.")
	}
	h.network.adminHosts.Store("_admin._tcp.strandline.logs.svc.cluster.local.", pods)
	for name, text := range h.secret("strandline-prometheus") {
		tfWrite(h.t, h.dir+"/strandline/"+name, text)
	}
	job := strings.ReplaceAll(manualBlocks(h.t, "Tables and monitoring")[1], " /strandline/", " "+h.dir+"/strandline/")
	prometheus := kit.StartPrometheusWith(
		h.t,
		"global: {scrape_interval: 3s}\nscrape_configs:"+job,
		"unshare",
		"--mount",
		"sh",
		"-c",
		`mount --bind "$0" /etc/resolv.conf && exec "$@"`,
		h.client.Root+"/etc/resolv.conf",
	)
	h.until("Prometheus scrapes each broker", func() bool {
		up, _ := prometheus.Query(`count(strandline_build_info{job="strandline"})`)
		return slices.Equal(up, []float64{3})
	})
}

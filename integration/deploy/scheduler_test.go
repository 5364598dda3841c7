//go:build deploy

package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// scheduled is a Kubernetes with its real scheduler, and volumes that stay in a zone. No container runs.
type scheduled struct {
	*kubeAPI
	chart string
}

// addNodes adds nodes with three volumes each. A node's zone is the first letter of its name.
func (s scheduled) addNodes(names ...string) {
	for _, name := range names {
		s.must("POST", "/api/v1/nodes",
			fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"kubernetes.io/hostname":%[1]q,"topology.kubernetes.io/zone":%q}},
			"status":{"capacity":{"cpu":8,"memory":"32Gi","pods":99}}}`, name, name[:1]))
		for i := range 3 {
			s.must("POST", "/api/v1/persistentvolumes",
				fmt.Sprintf(`{"metadata":{"name":"%s-%d"},"spec":{"storageClassName":"zonal",
				"capacity":{"storage":"1Ti"},"accessModes":["ReadWriteOnce"],"csi":{"driver":"disk","volumeHandle":"%[1]s-%[2]d"},
				"nodeAffinity":{"required":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"topology.kubernetes.io/zone","operator":"In","values":[%[3]q]}]}]}}}}`,
					name, i, name[:1]))
		}
		s.must("PATCH", "/api/v1/nodes/"+name, `{"spec":{"taints":null}}`)
	}
}

func (s scheduled) helm(line string) string {
	s.t.Helper()
	out, err := s.helmCommand(line+" --no-hooks", s.chart).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	return string(out)
}

func (s scheduled) refused(line, why string) {
	s.t.Helper()
	out, err := s.helmCommand(line+" --no-hooks", s.chart).CombinedOutput()
	require.Error(s.t, err, "%s", out)
	require.Contains(s.t, string(out), why)
}

type scheduledPod struct {
	kubePod
	Status struct {
		Phase      string
		Conditions []struct{ Reason string }
	}
}

// await stands in for the kubelets, until the StatefulSet's newest template has that many pods on nodes
// and that many which the scheduler refuses. It returns the node of each pod that has one.
func (s scheduled) await(placed, refused int) (nodes map[string]string) {
	s.t.Helper()
	kit.Eventually(s.t, boxTimeout, fmt.Sprintf("%d pods are scheduled and %d refused", placed, refused), func() bool {
		var set struct {
			Metadata struct{ Generation int }
			Status   struct {
				ObservedGeneration int
				UpdateRevision     string
			}
		}
		s.get("/apis/apps/v1/namespaces/logs/statefulsets/strandline", &set)
		var pods struct{ Items []scheduledPod }
		s.get("pods", &pods)
		nodes = map[string]string{}
		pending := 0
		for _, pod := range pods.Items {
			switch name := pod.Metadata.Name; {
			case pod.Metadata.DeletionTimestamp != "":
				s.call("DELETE", "pods/"+name+"?gracePeriodSeconds=0", "")
			case pod.Spec.NodeName == "":
				if len(pod.Status.Conditions) > 0 && pod.Status.Conditions[0].Reason == "Unschedulable" {
					pending++
				}
			case pod.Status.Phase != "Running":
				s.call("PATCH", "pods/"+name+"/status",
					`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`)
			case pod.Metadata.Labels["controller-revision-hash"] == set.Status.UpdateRevision:
				nodes[name] = pod.Spec.NodeName
			}
		}
		return set.Status.ObservedGeneration == set.Metadata.Generation && len(nodes) == placed && pending == refused
	})
	return nodes
}

// zones returns the sorted zones of the first pods, as in "aab".
func (scheduled) zones(nodes map[string]string, pods int) string {
	var zones []string
	for id := range pods {
		if node := nodes[fmt.Sprint("strandline-", id)]; node != "" {
			zones = append(zones, node[:1])
		}
	}
	slices.Sort(zones)
	return strings.Join(zones, "")
}

func (s scheduled) restartEach(brokers int) {
	s.t.Helper()
	for id := range brokers {
		s.must("DELETE", fmt.Sprintf("pods/strandline-%d?gracePeriodSeconds=0", id), "")
		s.await(brokers, 0)
	}
}

// uninstall removes the release and its pods, and keeps the claims.
func (s scheduled) uninstall() {
	s.helm("uninstall")
	kit.Eventually(s.t, boxTimeout, "the pods are gone", func() bool {
		s.must("DELETE", "pods?gracePeriodSeconds=0", "")
		return !strings.Contains(s.must("GET", "/apis/apps/v1/namespaces/logs/statefulsets", "")+s.must("GET", "pods", ""),
			"strandline")
	})
}

// startOver removes the release, its claims and the nodes.
func (s scheduled) startOver() {
	s.uninstall()
	s.kubectl("delete", "pvc", "-l", "app.kubernetes.io/name=strandline")
	s.must("DELETE", "/api/v1/persistentvolumes", "")
	s.must("DELETE", "/api/v1/nodes", "")
	kit.Eventually(s.t, boxTimeout, "the volumes are gone", func() bool {
		return !strings.Contains(s.must("GET", "/api/v1/persistentvolumes", ""), "zonal")
	})
}

// Kubernetes' own scheduler places the brokers, and takes each back after zones were added.
func TestHelmScheduling(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{
		"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "openssl",
	} {
		deployTool(t, tool)
	}
	helmTool(t)
	if !kit.Isolated(t) {
		return
	}
	s := scheduled{startKubeAPI(t, "127.0.0.1"), repoPath(t, chartDir)}
	s.startProgram("kube-scheduler", "--kubeconfig=config --leader-elect=false --secure-port=0")
	s.createNamespace()
	s.must(
		"POST",
		"/apis/storage.k8s.io/v1/storageclasses",
		`{"metadata":{"name":"zonal"},"provisioner":"kubernetes.io/no-provisioner","volumeBindingMode":"WaitForFirstConsumer"}`,
	)
	const values, required = " --set volume.storageClass=zonal", " --set volume.storageClass=zonal,zones.required=true"

	t.Log("a wrong storage class, and then the defaults on two nodes")
	s.addNodes("a1", "b1")
	s.helm("install --set volume.storageClass=typo")
	s.await(0, 3)
	s.uninstall()
	s.refused("install"+values, "kubectl -n logs delete pvc data-strandline-0")
	s.kubectl("delete", "pvc", "-l", "app.kubernetes.io/name=strandline")
	s.helm("install" + values)
	require.Contains(t, []string{"aab", "abb"}, s.zones(s.await(3, 0), 3))
	s.addNodes("c1")
	s.restartEach(3)
	require.Contains(t, s.helm("upgrade"+required), "placed without the rule")
	s.restartEach(3)
	s.startOver()

	t.Log("the defaults on nodes without zones")
	s.addNodes("a1", "a2", "a3")
	s.kubectl("label", "nodes", "--all", "topology.kubernetes.io/zone-")
	s.must("DELETE", "/api/v1/persistentvolumes", "")
	for i := range 3 {
		s.must("POST", "/api/v1/persistentvolumes",
			fmt.Sprintf(`{"metadata":{"name":"anywhere-%d"},"spec":{"storageClassName":"zonal",
			"capacity":{"storage":"1Ti"},"accessModes":["ReadWriteOnce"],"csi":{"driver":"disk","volumeHandle":"%[1]d"}}}`,
				i))
	}
	s.helm("install" + values)
	require.Equal(t, []string{"a1", "a2", "a3"}, slices.Sorted(maps.Values(s.await(3, 0))))
	s.startOver()

	t.Log("zones.required on two zones")
	s.addNodes("a1", "a2", "a3", "b1", "b2")
	s.refused("install"+required, "needs nodes in three zones")
	s.helm("install" + required + ",upgrade.overrideReason=autoscaler")
	require.Equal(t, "ab", s.zones(s.await(2, 1), 3))
	s.addNodes("c1")
	require.Equal(t, "abc", s.zones(s.await(3, 0), 3))
	s.uninstall()
	s.helm("install" + required + ",brokers=5")
	require.Contains(t, s.must("GET", "/apis/apps/v1/namespaces/logs/statefulsets/strandline", ""), "minDomains",
		"the rule outlives the release")
	require.NotRegexp(t, "aaa|bbb|ccc", s.zones(s.await(5, 0), 5))
	s.addNodes("d1")
	s.restartEach(5)
	s.startOver()

	t.Log("zones.required for six brokers")
	s.addNodes("a1", "a2", "a3", "b1", "c1")
	s.helm("install" + required + ",brokers=6")
	nodes := s.await(6, 0)
	require.Equal(t, "abc", s.zones(nodes, 3))
	require.NotRegexp(t, "aaaa|bbbb|cccc", s.zones(nodes, 6))
	s.startOver()

	old := scheduled{s.kubeAPI, t.TempDir() + "/" + chartDir}
	boxShell(t, repoPath(t), `git archive "$1" terraform/helm terraform/monitoring | tar -x -C "$2"`,
		kit.PreviousRelease, strings.TrimSuffix(old.chart, chartDir))
	for _, later := range []string{values, required} {
		t.Log("an uneven installation of the previous release, and then", later)
		s.addNodes("a1", "a2", "b1", "b2")
		old.helm("install" + values + helmOpen)
		uneven := s.zones(s.await(3, 0), 3)
		s.addNodes("c1")
		s.helm("upgrade --reuse-values")
		require.Equal(t, uneven, s.zones(s.await(3, 0), 3))
		s.helm("upgrade" + later + helmOpen)
		s.restartEach(3)
		s.uninstall()
		s.helm("install" + later)
		require.Equal(t, uneven, s.zones(s.await(3, 0), 3))
		s.startOver()
	}
}

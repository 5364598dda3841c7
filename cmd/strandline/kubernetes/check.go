package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
)

// Command returns the command `kubernetes`.
func Command(c *client.Flags) *cobra.Command {
	check := usage.AsCommandGroup(&cobra.Command{Use: "check", Short: "Check the cluster for a hook of the chart"})
	c.AddTo(check)
	check.AddCommand(
		newCheck(c, "upgrade", upgradeHook, release.upgradeAdvice),
		newCheck(c, "rollback", rollbackHook, release.rollbackAdvice),
		newCheck(c, "test", testHook, release.testAdvice))
	cmd := usage.AsCommandGroup(&cobra.Command{Use: "kubernetes", Short: "Run a step of the Helm chart", Hidden: true})
	cmd.AddCommand(check, newConfigure(), newSecure())
	return cmd
}

// release is what the chart tells a hook about its release.
type release struct {
	brokers                 int
	namespace, statefulSet  string
	zonesRequired, readPods bool
	installedFile           string
}

func (r release) isNotInstalled() bool {
	_, err := os.Stat(r.installedFile)
	return r.installedFile != "" && errors.Is(err, fs.ErrNotExist)
}

func newCheck(
	c *client.Flags, name string, check func(context.Context, release, report.Cluster) error, advice func(release) string,
) *cobra.Command {
	var r release
	cmd := &cobra.Command{Use: name, Short: "Check the cluster for helm " + name, Args: usage.ExactArgs(0, "no argument")}
	cmd.Flags().IntVar(&r.brokers, "brokers", 3, "number of brokers in the release; their ids start at 0")
	cmd.Flags().StringVar(&r.namespace, "namespace", "default", "namespace of the release")
	cmd.Flags().StringVar(&r.statefulSet, "statefulset", "strandline", "name of the brokers' StatefulSet")
	cmd.Flags().BoolVar(&r.zonesRequired, "zones-required", false,
		"fail if the zones do not suit the value zones.required")
	cmd.Flags().BoolVar(&r.readPods, "read-pods", false, "ask Kubernetes whether voters share a node")
	cmd.Flags().StringVar(&r.installedFile, "skip-without", "",
		"pass if this `FILE` of the brokers' ConfigMap does not exist")
	// The client's settings come from that ConfigMap too.
	cmd.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if r.isNotInstalled() {
			return nil
		}
		return cmd.Parent().PersistentPreRunE(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if r.isNotInstalled() {
			_, err := fmt.Fprintln(output.Stdout, "There is no cluster to check yet.")
			return err
		}
		var status report.Cluster
		err := c.GetStatus(cmd.Context(), report.ClusterPath, &status)
		if err == nil {
			err = check(cmd.Context(), r, status)
		}
		if err != nil {
			return fmt.Errorf("%s\n%s", client.ExplainError(err), advice(r))
		}
		_, err = fmt.Fprintf(output.Stdout, "Cluster %s has passed the check.\n", status.ClusterID)
		return err
	}
	return cmd
}

func upgradeHook(_ context.Context, r release, s report.Cluster) error {
	return cmp.Or(checkUpgrade(s, r.brokers), r.checkSchedulable(s))
}

func (r release) upgradeAdvice() string {
	return fmt.Sprintf("To upgrade anyway, set the value upgrade.overrideReason to a new text.\n"+
		"Kubernetes stops replacing pods while one is not ready, as after a first installation with a wrong image or setting.\n"+
		"So after that upgrade, delete the pods that are not ready. They keep their volumes.\n"+
		"If none is ready: kubectl -n %s delete pod -l app.kubernetes.io/name=%s", r.namespace, r.statefulSet)
}

// rollbackHook must not need a healthy cluster, because a rollback repairs a failed upgrade.
func rollbackHook(_ context.Context, r release, s report.Cluster) error {
	return cmp.Or(checkRemovedAreDrained(s, r.brokers), r.checkSchedulable(s))
}

func (release) rollbackAdvice() string {
	return "To roll back anyway, add --no-hooks. Helm refuses upgrades until a rollback\n" +
		"succeeds. To cancel this one, roll back to the revision that `helm history` shows as deployed."
}

// testHook warns of an uneven spread, which a small Kubernetes cannot avoid. Only zones.required makes uneven zones a
// failure.
func testHook(ctx context.Context, r release, s report.Cluster) error {
	if err := checkInstallation(s, r.brokers); err != nil {
		return err
	}
	zones := unevenZones(s, r.brokers)
	if zones != "" && r.zonesRequired {
		return fmt.Errorf("%s. %s To accept the spread, set zones.required=false", zones, moveAdvice)
	}
	warnOfSpread(zones)
	if !r.readPods {
		return nil
	}
	nodes, err := r.voterNodes(ctx)
	warnOfSpread(sharedPlace("node", nodes))
	return err
}

func (r release) testAdvice() string {
	return fmt.Sprintf("`strandline cluster status` and `strandline tier status` have the details.\n"+
		"If a pod is not ready, see \"If the first installation fails\" in docs/kubernetes.md.\n"+
		"With workload identity, a new role can take ten minutes to work. Repeat this test then.\n"+
		"After a correction of the service account or the store's Secret, run:\n"+
		"kubectl -n %s rollout restart statefulset/%s", r.namespace, r.statefulSet)
}

// checkRemovedAreDrained fails if scaling to that many brokers would stop one that is not drained.
func checkRemovedAreDrained(s report.Cluster, brokers int) error {
	for _, n := range s.Nodes {
		switch {
		case int(n.ID) < brokers:
		case !s.Quorum:
			return fmt.Errorf("broker %d would be removed, and there is no quorum to confirm that it is drained", n.ID)
		case n.Drain != report.Drained:
			return fmt.Errorf(
				"broker %d would be removed, but is not drained: run `strandline cluster drain %[1]d`, or raise the value brokers",
				n.ID,
			)
		}
	}
	return nil
}

// checkUpgrade fails unless it is safe to scale to that many brokers and to restart them in turn.
func checkUpgrade(s report.Cluster, brokers int) error {
	if err := checkRemovedAreDrained(s, brokers); err != nil {
		return err
	}
	var staying []report.Node
	for _, n := range s.Nodes {
		if int(n.ID) < brokers {
			n.BadObjects, n.BundleDeletionFails = 0, false // a restart makes neither worse
			n.DamagedReplicas = 0                          // and a restored segment file needs one
			staying = append(staying, n)
		}
	}
	s.Nodes = staying
	return checkHealth(s)
}

// checkInstallation fails unless all brokers have joined, are healthy and can use the object store.
func checkInstallation(s report.Cluster, brokers int) error {
	if len(s.Nodes) < brokers {
		return fmt.Errorf("only %d of %d brokers have joined", len(s.Nodes), brokers)
	}
	for _, n := range s.Nodes {
		if n.StoreError != "" {
			return fmt.Errorf("broker %d cannot use the object store: %s", n.ID, n.StoreError)
		}
	}
	return checkHealth(s)
}

func checkHealth(s report.Cluster) error {
	if problem := ops.FirstProblem(&s); problem != nil {
		return errors.New("the cluster is not healthy: " + problem.Cause + ". " + problem.Remedy)
	}
	return nil
}

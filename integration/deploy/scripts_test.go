//go:build deploy

package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

// runWithFakes runs a script of the AWS module, with any arguments after its name.
// terraform and strandline are the branches of a shell's case
// statement on the arguments of those commands. It returns the output, and the calls with one on each line.
func runWithFakes(t *testing.T, script, terraform, strandline string, env ...string) (out, calls string, err error) {
	t.Helper()
	dir := t.TempDir()
	// A file that this process has written can be too busy to run, while a parallel test forks.
	for name, branches := range map[string]string{"terraform": terraform, "strandline": strandline} {
		boxShell(t, dir, `echo "$2" >"$1"; chmod +x "$1"`, name,
			"#!/bin/sh\necho \"$*\" >>calls\ncase \"$*\" in\n"+branches+"\nesac")
	}
	tfWrite(t, filepath.Join(dir, "calls"), "")
	args := strings.Fields(script)
	args[0] = repoPath(t, "terraform/modules/aws", args[0])
	cmd := exec.Command("bash", args...)
	cmd.Dir = dir
	cmd.Env = append([]string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TF=terraform", "WAIT_SECONDS=0"}, env...)
	out, err = tfCapture(cmd)
	text, readErr := os.ReadFile(filepath.Join(dir, "calls"))
	require.NoError(t, readErr)
	return out, string(text), err
}

func TestRollNamesTheWayOut(t *testing.T) {
	t.Parallel()
	status, err := json.Marshal(report.Cluster{
		Nodes: []report.Node{{ID: 1, State: "active"}, {ID: 2, State: "fenced"}, {ID: 3, State: "starting"}},
	})
	require.NoError(t, err)
	for id, answer := range map[string]string{"2": string(status), "ID": ""} {
		out, calls, err := runWithFakes(t, "roll.sh", `*outdated_brokers) echo '["1","2","3"]' ;;`,
			`*) echo '`+answer+`'; exit 1 ;;`, "MODULE=module.logs")
		require.Error(t, err)
		require.Contains(t, out, `apply -target='module.logs' -replace='module.logs.aws_instance.broker["`+id+`"]'`)
		require.Equal(t, 1, strings.Count(out, "-replace"), out)
		require.NotContains(t, calls, "apply")
	}
}

func TestRollUpdatesClientsAfterTheBroker(t *testing.T) {
	t.Parallel()
	out, calls, err := runWithFakes(t, "roll.sh", `
		*outdated_brokers) [ -e replaced ] || echo '["1"]' ;;
		*-replace*) touch replaced ;;
		plan*) [ ! -e replaced ] || exit 2 ;;`, "")
	require.NoError(t, err, out)
	require.Regexp(
		t,
		`apply .* -target=module.strandline -replace=.*\nplan .*\napply -input=false -auto-approve\n`,
		calls,
	)
}

func TestRollShowsTheWarningsOfACheckThatPasses(t *testing.T) {
	t.Parallel()
	out, _, _ := runWithFakes(t, "roll.sh", `*outdated_brokers) echo '["1"]' ;;`,
		`*) echo 'strandline: warning: a wrong address' >&2 ;;`)
	require.Regexp(t, `warning: a wrong address\n.*replacing broker 1`, out)
}

func TestRollRefusesACheckThatAlwaysPasses(t *testing.T) {
	t.Parallel()
	for _, check := range []string{"strandline", "env ./strandline", "strandline cluster status -b host"} {
		out, calls, err := runWithFakes(t, "roll.sh "+check, `*outdated_brokers) echo '["1"]' ;;`, "")
		require.Error(t, err)
		require.Contains(t, out, "also passes in an unhealthy cluster")
		require.Empty(t, calls)
	}
}

func TestRollWithTheModuleAsTheRoot(t *testing.T) {
	t.Parallel()
	out, calls, err := runWithFakes(t, "roll.sh", `
		*outdated_brokers) [ -e replaced ] || echo '["1"]' ;;
		*-replace*) touch replaced ;;`, "", "MODULE=")
	require.NoError(t, err, out)
	require.Contains(t, calls, `-auto-approve -replace=aws_instance.broker["1"]`)
}

// rollCluster has the outputs of the AWS module, and an instance that keeps its first binary.
const rollCluster = `
variable "binary" {}
resource "terraform_data" "protection" { for_each = toset(["1"]) }
resource "terraform_data" "broker" {
  for_each         = toset(["1"])
  triggers_replace = var.binary
  lifecycle { ignore_changes = [triggers_replace] }
}
output "bootstrap_servers" { value = "broker-1.strandline.internal:9092" }
output "outdated_brokers" { value = [for id, b in terraform_data.broker : id if b.triggers_replace != var.binary] }
output "instance" { value = terraform_data.broker["1"].id }
`

// rollRoot has two such clusters with the same names, as in two regions. Its outputs for roll.sh are those of a.
const rollRoot = `
variable "binary" {}
module "a" {
  source = "./cluster"
  binary = var.binary
}
module "b" {
  source = "./cluster"
  binary = var.binary
}
output "bootstrap_servers" { value = module.a.bootstrap_servers }
output "outdated_brokers" { value = module.a.outdated_brokers }
output "instances" { value = { a = module.a.instance, b = module.b.instance } }
`

func TestRollReplacesNoBrokerOfAnotherCluster(t *testing.T) {
	t.Parallel()
	r := tfOpen(t, "examples/two")
	tfWrite(t, filepath.Join(r.dir, "main.tf"), rollRoot)
	tfWrite(t, filepath.Join(r.dir, "cluster/main.tf"), rollCluster)
	// Without the provider, the instances have another type.
	boxShell(t, r.dir, `echo "$1" >tf; chmod +x tf`,
		"#!/bin/bash\nexec '"+r.program+`' "${@//aws_instance/terraform_data}"`)
	r.run("init")
	for _, binary := range []string{"old", "new"} {
		r.vars["binary"] = binary
		r.run("apply", "-auto-approve")
	}
	instances := func() map[string]string { return tfOutput[map[string]string](r, "instances") }
	roll := func(module string) (string, error) {
		return r.try("env", "TF=./tf", "MODULE="+module, "bash", "../../modules/aws/roll.sh", "true")
	}
	before := instances()

	out, err := roll("module.b")
	require.Error(t, err)
	require.Equal(t, before, instances())
	require.Contains(t, out, "does not belong to module.b")

	out, err = roll("module.a")
	require.NoError(t, err, out)
	after := instances()
	require.NotEqual(t, before["a"], after["a"])
	require.Equal(t, before["b"], after["b"])
}

func TestResizeStopsAfterTheDrain(t *testing.T) {
	t.Parallel()
	for message, fault := range map[string]string{
		"the plan has other changes":      `plan*) [ ! -e drained ] || echo '{"type":"planned_change"}' ;;`,
		"the protection may still be off": `apply*) exit 1 ;;`,
	} {
		out, calls, err := runWithFakes(t, "resize.sh", fault+`
			state*) printf 'terraform_data.protection["%s"]\n' 1 2 ;;
			console) echo 1 ;;`, "*drain*) touch drained ;;")
		require.Error(t, err)
		require.Contains(t, out, message)
		require.NotContains(t, calls, "broker_count=1")
	}
}

func TestResizeCountsTheBrokersInTheState(t *testing.T) {
	t.Parallel()
	brokers := func(prefix string, count int) (state string) {
		for id := range count {
			state += fmt.Sprintf("%sterraform_data.protection[\"%d\"]\n", prefix, id+1)
		}
		return state
	}
	two := brokers("module.a.", 6) + brokers(`module.b["x"].`, 4)
	volumes := strings.ReplaceAll(brokers("", 5), "terraform_data.protection", "aws_ebs_volume.data")
	removal := func(module string) string {
		return fmt.Sprintf(`{"addr":%q,"type":"planned_change"}`, module+`.terraform_data.protection["4"]`)
	}
	for name, c := range map[string]struct{ state, module, plan, shrink, refusal string }{
		"in the root":     {state: brokers("", 4)},
		"in a module":     {state: brokers("module.a.module.b.", 4)},
		"one of two":      {state: two, module: `module.b["x"]`, shrink: removal(`module.b["x"]`)},
		"shared variable": {state: two, module: `module.b["x"]`, shrink: removal("module.a"), refusal: "also changes"},
		"other's output":  {state: two, module: "module.a", refusal: "belongs to module.a"},
		"changed outputs": {state: brokers("", 4), plan: `{"type":"outputs"}`},
		"other changes":   {state: brokers("", 4), plan: `{"type":"planned_change"}`, refusal: "-var broker_count=4"},
		"two clusters":    {state: two, refusal: "set MODULE"},
		"no cluster":      {refusal: "no brokers"},
		"half applied":    {state: brokers("", 4) + volumes, refusal: "half applied"},
	} {
		t.Run(name, func(t *testing.T) {
			out, calls, err := runWithFakes(
				t,
				"resize.sh",
				`
				state*) echo "$STATE" ;;
				output*) echo b:9092 ;;
				plan*count=3) printf '%s\n' "$SHRINK" ;;
				plan*) echo "$PLAN" ;;
				console) grep -q module.b && echo '"b:9092"'
					printf '%s\n' 'Acquiring state lock...' 3 'Releasing state lock...' ;;`,
				"*forget*) echo 'warning: keeps less' >&2 ;;",
				"STATE="+c.state,
				"MODULE="+c.module,
				"PLAN="+c.plan,
				"SHRINK="+c.shrink,
			)
			if c.refusal != "" {
				require.Error(t, err)
				require.Contains(t, out, c.refusal)
				require.NotRegexp(t, "apply|drain", calls)
				return
			}
			require.NoError(t, err, out)
			require.Regexp(
				t,
				`drain 4 --timeout 10m\nplan .*\napply .*deletion_protection=false\napply .*broker_count=3\ncluster forget 4\n$`,
				calls,
			)
			require.NotRegexp(t, "drain [^4]", calls)
			require.Contains(t, out, "warning: keeps less")
		})
	}
}

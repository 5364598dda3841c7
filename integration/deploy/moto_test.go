//go:build deploy && moto

package deploy

import (
	"bufio"
	"encoding/json"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// motoRoot is an example with the real AWS provider and a moto of its own. The test
// must be Isolated, so no request can leave the machine.
type motoRoot struct{ *tfRoot }

func motoOpen(t *testing.T, example string) motoRoot {
	return motoStart(tfOpen(t, "examples/"+example))
}

func motoStart(root *tfRoot) motoRoot {
	t := root.t
	r, addr := motoRoot{root}, kit.FreeAddr(t)
	_, port, _ := net.SplitHostPort(addr)
	r.env = append(r.env, "AWS_ENDPOINT_URL=http://"+addr, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
		"AWS_DEFAULT_REGION=us-east-1", "TF="+r.program)
	r.start(exec.Command(deployTool(t, "moto_server"), "-H", "127.0.0.1", "-p", port))
	r.startProvider()
	// S3 Control puts the account before the endpoint's host, so moto is also the proxy.
	tfWrite(t, filepath.Join(r.dir, "moto_override.tf"), `provider "aws" {
  skip_metadata_api_check = true
  s3_use_path_style       = true
  max_retries             = 2
  http_proxy              = "http://`+addr+`"
  https_proxy             = "http://`+addr+`"
}`)
	r.run("init")
	require.NotContains(t, r.run("validate"), "Warning")
	kit.Eventually(t, 2*time.Minute, "moto listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	r.vars["binary_url"], r.vars["binary_sha256"] = "s3://releases/1/strandline_linux_arm64", machineSum(t, kit.Binary(t))
	r.aws("@", "s3api create-bucket --bucket releases")
	r.aws("@", "s3api put-object --bucket releases --key 1/strandline_linux_arm64")
	return r
}

func (r motoRoot) start(cmd *exec.Cmd) {
	cmd.Env = slices.Concat(r.env, cmd.Env)
	require.NoError(r.t, kit.StartChild(cmd))
	r.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// startProvider runs one provider for all commands. Each would otherwise hash its
// 1.3 GB and start it several times.
func (r motoRoot) startProvider() {
	found, _ := filepath.Glob(filepath.Join(toolsDir(r.t),
		"aws-provider/env/plugins/*/hashicorp/aws/*/*/terraform-provider-aws*"))
	require.NotEmpty(r.t, found, "make release-deploy installs the provider")
	cmd := exec.Command(found[0], "-debug")
	cmd.Env = []string{"TF_LOG_SDK=off", "TF_LOG_PROVIDER_AWS=off", "TMPDIR=" + r.t.TempDir()}
	out, err := cmd.StdoutPipe()
	require.NoError(r.t, err)
	r.start(cmd)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if line := strings.TrimSpace(lines.Text()); strings.HasPrefix(line, "TF_REATTACH_PROVIDERS=") {
			// Without a registry's name, the address suits both Terraform and OpenTofu.
			r.env = append(r.env, strings.NewReplacer("'", "", "registry.terraform.io/", "").Replace(line))
			return
		}
	}
	r.t.Fatal("the provider did not start")
}

// aws asks moto directly, and returns the answer's words.
func (r motoRoot) aws(query, command string) string {
	r.t.Helper()
	out, err := r.try(deployTool(r.t, "aws"), append(strings.Fields(command), "--query", query, "--output", "text")...)
	require.NoError(r.t, err, out)
	return strings.Join(strings.Fields(out), " ")
}

// changes runs a plan or an apply and returns its changes, as "action address".
func (r motoRoot) changes(args ...string) (changes []string) {
	r.t.Helper()
	for line := range strings.Lines(r.run(append(args, "-json")...)) {
		var event struct {
			Type   string
			Change struct {
				Action   string
				Resource struct{ Resource string }
			}
		}
		require.NoError(r.t, json.Unmarshal([]byte(line), &event), line)
		if event.Type == "planned_change" && event.Change.Action != "read" {
			changes = append(changes, event.Change.Action+" "+event.Change.Resource.Resource)
		}
	}
	r.t.Logf("%v: %d changes", args, len(changes))
	return changes
}

func (r motoRoot) apply(args ...string) []string {
	r.t.Helper()
	return r.changes(append([]string{"apply", "-auto-approve", "-parallelism=30"}, args...)...)
}

// edit changes the example's call of the module.
func (r motoRoot) edit(arguments string) {
	tfWrite(r.t, filepath.Join(r.dir, "edit_override.tf"), "module \"strandline\" {\n"+arguments+"\n}\n")
}

type motoBroker struct {
	Host, Address, Zone string
	Instance            string `json:"instance_id"`
	Volume              string `json:"volume_id"`
}

func (r motoRoot) brokers() map[string]motoBroker {
	return tfOutput[map[string]motoBroker](r.tfRoot, "brokers")
}

// expectReplaced checks that only these brokers have new instances, and that all keep their volumes and names.
func (r motoRoot) expectReplaced(before map[string]motoBroker, ids ...string) {
	r.t.Helper()
	after := r.brokers()
	for id, old := range before {
		assert.Equal(r.t, slices.Contains(ids, id), old.Instance != after[id].Instance, "broker %s", id)
		old.Instance, old.Address = after[id].Instance, after[id].Address
		assert.Equal(r.t, old, after[id])
	}
}

func (r motoRoot) destroy() {
	r.t.Helper()
	r.aws("@", "s3 rb --force s3://releases") // the destroy must not need the binary
	r.apply("-destroy")
	assert.Empty(r.t, strings.TrimSpace(r.run("state", "list")))
	const ours = " --filters Name=tag-key,Values=strandline:cluster"
	for query, command := range map[string]string{
		"Reservations[].Instances[?State.Name!='terminated'][].InstanceId": "ec2 describe-instances",

		"Volumes[].VolumeId": "ec2 describe-volumes" + ours, "Vpcs[].VpcId": "ec2 describe-vpcs" + ours,
		"Buckets[].Name": "s3api list-buckets", "Roles[].RoleName": "iam list-roles",
		"HostedZones[].Name": "route53 list-hosted-zones", "LoadBalancers[].DNSName": "elbv2 describe-load-balancers",
	} {
		assert.Empty(r.t, r.aws(query, command), command)
	}
}

func (r motoRoot) expectEmptyPlan() {
	r.t.Helper()
	out, err := r.try(r.program, "plan", "-detailed-exitcode")
	assert.NoError(r.t, err, out)
}

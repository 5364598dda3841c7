//go:build deploy

package deploy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// tfRoot is a module in a private copy of terraform/. It runs OpenTofu, or the
// program that TEST_TERRAFORM names, without the user's configuration or credentials.
type tfRoot struct {
	t       *testing.T
	program string
	dir     string
	env     []string
	vars    map[string]any
}

func tfOpen(t *testing.T, module string) *tfRoot {
	t.Helper()
	home, source := t.TempDir(), os.DirFS(repoPath(t, "terraform"))
	require.NoError(t, fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error {
		// A checkout may hold the state and variables of a real cluster.
		if err != nil || d.IsDir() || strings.Contains(name, ".terraform") || strings.Contains(name, ".tfstate") ||
			strings.Contains(name, ".tfvars") {
			return err
		}
		text, err := fs.ReadFile(source, name)
		tfWrite(t, filepath.Join(home, "terraform", name), string(text))
		return err
	}))
	config := filepath.Join(home, "cli.tfrc")
	tfWrite(t, config, "")
	return &tfRoot{
		t:       t,
		program: deployTool(t, cmp.Or(os.Getenv("TEST_TERRAFORM"), "tofu")),
		dir:     filepath.Join(home, "terraform", module),
		vars:    map[string]any{},
		env: []string{
			"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TF_CLI_CONFIG_FILE=" + config,
			"TF_CLI_ARGS=-no-color", "TF_INPUT=0",
			"CHECKPOINT_DISABLE=1", "TFLINT_DISABLE_VERSION_CHECK=1", "AWS_EC2_METADATA_DISABLED=true",
		},
	}
}

func tfWrite(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
}

// tfCapture runs a command. It returns standard output, followed after a failure
// by standard error.
func tfCapture(cmd *exec.Cmd) (string, error) {
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err := kit.StartChild(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		out.Write(errOut.Bytes())
	}
	return out.String(), err
}

func (r *tfRoot) try(program string, args ...string) (string, error) {
	return tfCapture(r.command(program, args...))
}

// command saves the variables, and returns a command that runs in the module.
func (r *tfRoot) command(program string, args ...string) *exec.Cmd {
	if len(r.vars) > 0 {
		vars, err := json.Marshal(r.vars)
		require.NoError(r.t, err)
		tfWrite(r.t, filepath.Join(r.dir, "terraform.tfvars.json"), string(vars))
	}
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = r.dir, r.env
	return cmd
}

func (r *tfRoot) run(args ...string) string {
	r.t.Helper()
	out, err := r.try(r.program, args...)
	require.NoError(r.t, err, "%v: %s", args, out[max(0, len(out)-8000):])
	return out
}

func (r *tfRoot) refuses(message string, args ...string) {
	r.t.Helper()
	out, err := r.try(r.program, args...)
	require.Error(r.t, err, out)
	require.Contains(r.t, strings.Join(strings.Fields(out), " "), message)
	require.NotContains(r.t, out, "Destruction complete")
}

func tfOutput[T any](r *tfRoot, name string) (value T) {
	r.t.Helper()
	require.NoError(r.t, json.Unmarshal([]byte(r.run("output", "-json", name)), &value))
	return value
}

// tfRender applies a module that needs no provider.
func tfRender(t *testing.T, module string, vars map[string]any) *tfRoot {
	t.Helper()
	r := tfOpen(t, module)
	r.vars = vars
	r.run("init")
	r.run("apply", "-auto-approve")
	return r
}

func TestTerraformStyle(t *testing.T) {
	t.Parallel()
	r := tfOpen(t, ".")
	r.run("fmt", "-check", "-diff", "-recursive")
	out, err := r.try(deployTool(t, "tflint"), "--recursive", "--no-color",
		"--config", filepath.Join(r.dir, ".tflint.hcl"))
	require.NoError(t, err, out)
	out, err = r.try(deployTool(t, "shellcheck"), "modules/machines/install.sh", "modules/aws/roll.sh",
		"modules/aws/resize.sh")
	require.NoError(t, err, out)
}

func TestTerraformModules(t *testing.T) {
	t.Parallel()
	for _, module := range []string{"layout", "machines", "policy"} {
		t.Run(module, func(t *testing.T) {
			r := tfOpen(t, "modules/"+module)
			r.run("init")
			require.Regexp(t, `Success! [1-9]\d* passed, 0 failed`, r.run("test"))
		})
	}
}

// TestTerraformAWSInputs plans the AWS module's variables alone, which needs no provider.
func TestTerraformAWSInputs(t *testing.T) {
	t.Parallel()
	r := tfOpen(t, "inputs")
	variables, err := os.ReadFile(repoPath(t, "terraform/modules/aws/variables.tf"))
	require.NoError(t, err)
	tfWrite(t, filepath.Join(r.dir, "variables.tf"), string(variables))
	r.vars["zones"], r.vars["binary"] = []string{"us-east-1a"}, map[string]string{
		"url":    "s3://releases/strandline",
		"sha256": "",
	}
	r.run("plan", "-var=insecure=true",
		`-var=client_cidrs=["10.0.0.0/8","172.16.0.0/12","192.168.0.0/16","100.64.0.0/10","192.168.1.1/32"]`)
	r.run("plan",
		"-var=zones=[]", `-var=existing_vpc={id="vpc-1",subnet_ids=["subnet-1"],s3_endpoint_route_table_ids=["rtb-1"]}`)
	r.run("plan", `-var=client_cidrs=["0.0.0.0/0","203.0.113.0/24"]`)
	r.run("plan", "-var=cold_after_days=30")
	r.vars["insecure"] = true
	for input, message := range map[string]string{
		`security_url=s3://keys/1`:           "either security_url or insecure",
		`cold_after_days=0`:                  "Leave it out",
		`cold_after_days=1.5`:                "positive whole number",
		`name=Orders`:                        "lower-case",
		`tables_prefix=tier/tables`:          "belongs to the brokers",
		`bucket_kms_key_arn=alias/tier`:      "not an alias",
		`tables_prefix=`:                     "like lake/tables",
		`zones=[]`:                           "either zones",
		`zones=["us-east-1"]`:                "zones like",
		`vpc_cidr=127.0.0.0/16`:              "vpc_cidr must be a private",
		`client_cidrs=["0.0.0.0/0"]`:         "client_cidrs must be private",
		`client_cidrs=["192.168.0.0/15"]`:    "client_cidrs must be private",
		`admin_cidrs=["172.16.0.0/11"]`:      "admin_cidrs must be private",
		`client_subnet_ids=["private"]`:      "subnet-0123",
		`volume={size_gib=10,iops=6000}`:     "500 per GiB",
		`binary={url="file:///s",sha256=""}`: "binary.url must be",

		`existing_vpc={id="vpc-1",subnet_ids=["subnet-1"],s3_endpoint_route_table_ids=["main"]}`: "rtb-0123",
	} {
		out, err := r.try(r.program, "plan", "-var="+input)
		require.Error(t, err, input)
		require.Contains(t, strings.Join(strings.Fields(out), " "), message, input)
	}
}

// tfReadme returns a root module that is the README's block as printed, with the outputs that it names, beside a clone.
func tfReadme(t *testing.T) *tfRoot {
	_, block, found := strings.Cut(repoText(t, "README.md"), "```hcl\n")
	require.True(t, found)
	block, _, _ = strings.Cut(block, "```")
	r := tfOpen(t, "..")
	tfWrite(t, filepath.Join(r.dir, "main.tf"), block)
	boxShell(t, r.dir, "cp terraform/examples/three-zones/outputs.tf .; mkdir strandline; mv terraform strandline")
	return r
}

// TestTerraformReadmeInputs leaves out the provider and the module's resources. TestAWSReadme has both.
func TestTerraformReadmeInputs(t *testing.T) {
	t.Parallel()
	r := tfReadme(t)
	boxShell(t, r.dir, `sed -i '/^provider/d' main.tf; cd strandline/terraform/modules/aws
		sed -n '/^output/s/$/ value = 0 }/p' outputs.tf >>variables.tf
		find . -name '*.tf' ! -name variables.tf -delete`)
	r.run("init")
	r.run("validate")

	// The only way in is the endpoint for SSH, which needs an identity of the account and an instance's id.
	tfWrite(t, filepath.Join(r.dir, "strandline/terraform/modules/aws/access.tf"),
		`output "access" { value = { ssh = var.ssh_endpoint, networks = concat(var.client_cidrs, var.admin_cidrs) } }`)
	tfWrite(t, filepath.Join(r.dir, "access.tf"), `output "access" { value = module.strandline.access }`)
	r.run("apply", "-auto-approve", "-var=binary_sha256=0")
	require.JSONEq(t, `{"ssh": true, "networks": []}`, r.run("output", "-json", "access"))
	require.Regexp(t, `(?m)^brokers = `, r.run("output"))
}

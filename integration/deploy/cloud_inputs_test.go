//go:build deploy

package deploy

import (
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// googleRights returns the permissions that the manual asks for on Google.
func googleRights(t *testing.T) []string {
	page := repoText(t, "docs/object-stores.md")
	require.Contains(t, page, "`storage.objects.get`, `create`, `delete` and `list`")
	require.Contains(t, page, "`storage.buckets.get`")
	return []string{
		"storage.buckets.get", "storage.objects.create", "storage.objects.delete", "storage.objects.get",
		"storage.objects.list",
	}
}

// No provider and no imitation of a cloud notices a wrong permission.
func TestTerraformGrantsTheManualsRights(t *testing.T) {
	t.Parallel()
	require.Equal(t, googleRights(t),
		regexp.MustCompile(`storage\.\w+\.\w+`).FindAllString(repoText(t, "terraform/modules/google/main.tf"), -1))
	roles := regexp.MustCompile(`role_definition_name = "(.*)"`).
		FindAllStringSubmatch(repoText(t, "terraform/modules/azure/main.tf"), -1)
	require.Len(t, roles, 1)
	require.Contains(t, repoText(t, "docs/object-stores.md"), roles[0][1]+" on the container")
}

// TestTerraformCloudInputs plans the variables alone, which needs no provider.
func TestTerraformCloudInputs(t *testing.T) {
	t.Parallel()
	kubeconfig := filepath.Join(t.TempDir(), "config")
	tfWrite(t, kubeconfig, "contexts:\n- name: test\n")
	example := object{"region": "", "kubeconfig": kubeconfig, "kube_context": "test", "image": "strandline:v1"}
	azure := object{"region": "eastus2", "oidc_issuer_url": "https://example.com/a/", "storage_class": "zonal"}
	exampleMistakes := map[string]string{
		"kube_context=":                                   "Name a context",
		"image=registry.example.com:5000/logs":            "with its tag",
		"kube_context=typo":                               "Name a context",
		"image=https://example.com/logs:v1":               "with its tag",
		"brokers=2":                                       "at least 3",
		`settings={"remote.store.secret.access.key"="x"}`: "must not hold credentials",
		`settings={"remote.store.endpoint"="x"}`:          "chooses the store",
		`values="brokers: 4"`:                             "as an object",
		`values={serviceAccount={name="other"}}`:          "the module sets them",
		`values={store={url="gs://other"}}`:               "the module sets them",
		`values={settings=null}`:                          "inputs of their own",

		`values={extraEnv=[{name="STRANDLINE_REMOTE_STORE_URL"}]}`: "from extraEnv",

		`values={extraEnv=[{name="STRANDLINE_ADMIN_TOKEN",value="x"}]}`: "must not hold credentials",
	}
	for folder, c := range map[string]struct {
		vars     object
		mistakes map[string]string
	}{
		"modules/google": {object{"project": "my-project", "region": "us-central1"}, map[string]string{
			"project=123456789012": "project's id",
			"region=us-central1-a": "not a zone",
			"name=google-logs":     "contains google",
			"name=Orders":          "lower-case",
			"namespace=a/sa/b":     "A namespace has",
		}},
		"modules/azure": {azure, map[string]string{
			"region=West Europe":                    "short name",
			"oidc_issuer_url=https://example.com/a": "last slash",
			"name=orders-":                          "end with a hyphen",
			"namespace=a:b":                         "A namespace has",
		}},
		"examples/gke": {object{"project": ""}, exampleMistakes},
		"examples/aks": {object{"subscription_id": "", "oidc_issuer_url": ""}, exampleMistakes},
	} {
		r := tfOpen(t, "inputs")
		tfWrite(t, filepath.Join(r.dir, "variables.tf"), repoText(t, "terraform/"+folder+"/variables.tf"))
		r.vars = c.vars
		if strings.HasPrefix(folder, "examples/") {
			maps.Copy(r.vars, example)
			r.run(
				"plan",
				`-var=values={volume={size="500Gi"},extraEnv=[{name="TZ",value="UTC"},{name="A_TOKEN",valueFrom={}}]}`,
			)
		}
		r.run("plan")
		for input, message := range c.mistakes {
			out, err := r.try(r.program, "plan", "-var="+input)
			require.Error(t, err, input)
			require.Contains(t, strings.Join(strings.Fields(out), " "), message, input)
		}
	}
}

func TestTerraformOwnMachinesStore(t *testing.T) {
	t.Parallel()
	r := tfRender(t, "examples/own-machines", object{
		"hosts": []string{"a"}, "endpoint": nil, "binary_url": "file:///x", "binary_sha256": strings.Repeat("a", 64),
		"secure": true,
	})
	require.Contains(t, tfOutput[map[string]string](r, "install_scripts")["1"], "remote.store.url=s3://strandline")
	r.run("plan", "-var=store_url=gs://a.b/c--d")
	for inputs, message := range map[string]string{
		"-var=store_url=gs://logs -var=bucket=mine":      "Remove store.bucket",
		"-var=store_url=gs://a..b":                       "cannot exist",
		"-var=store_url=azblob://account/a--b":           "cannot exist",
		"-var=store_url=gs://" + strings.Repeat("a", 64): "cannot exist",
	} {
		out, err := r.try(r.program, strings.Fields("plan "+inputs)...)
		require.Error(t, err, inputs)
		require.Contains(t, strings.Join(strings.Fields(out), " "), message, inputs)
	}
}

func TestTerraformProtection(t *testing.T) {
	t.Parallel()
	r := tfOpen(t, "protected")
	tfWrite(t, filepath.Join(r.dir, "main.tf"), `variable "enabled" { default = true }
resource "terraform_data" "store" {}
resource "terraform_data" "right" { triggers_replace = terraform_data.store.id }
module "protection" {
  source     = "../modules/protection"
  enabled    = var.enabled
  ids        = [terraform_data.store.id]
  depends_on = [terraform_data.right]
}`)
	r.run("init")
	r.run("apply", "-auto-approve")
	for _, line := range []string{"destroy", "destroy -var=enabled=false", "apply -replace=terraform_data.store"} {
		out, err := r.try(r.program, strings.Fields(line+" -auto-approve")...)
		require.Error(t, err, line)
		require.Contains(t, out, "(local-exec): The cluster is protected", line)
		require.NotContains(t, out, "Destruction complete", line)
	}
	r.run("plan", "-detailed-exitcode")

	// The remedy for a store that was deleted outside Terraform.
	r.run("state", "rm", "terraform_data.store", "module.protection.terraform_data.guard")
	r.run("apply", "-auto-approve")

	r.run("apply", "-auto-approve", "-var=enabled=false")
	r.run("destroy", "-auto-approve")
}

//go:build deploy

package deploy

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A store is all that a backup needs. So the recipes set neither of these keys.

const (
	tierCompacted         = "log.remote.storage.compacted.enable"
	tierCompactedVariable = "STRANDLINE_LOG_REMOTE_STORAGE_COMPACTED_ENABLE"
	recoveryWindow        = "remote.recovery.window.ms" // a set one multiplies the size of compacted topics
)

func repoText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(repoPath(t, name))
	require.NoError(t, err)
	return string(text)
}

func TestRecipesMakeABackup(t *testing.T) {
	t.Parallel()
	store := regexp.MustCompile(`remote\.store\.url=|REMOTE_STORE_URL=`)
	compacted := regexp.MustCompile(`(` + tierCompacted + `|` + tierCompactedVariable + `)=`)
	for name, want := range map[string]int{
		"README.md":                            0,
		"docs/cluster.md":                      0,
		"docs/security.md":                     0,
		"docs/object-stores.md":                1,
		"docs/deploy.md":                       1,
		"docs/kubernetes.md":                   1,
		"terraform/packages/server.properties": 1,
	} {
		recipes := 0
		for block := range strings.SplitSeq(repoText(t, name), "\n\n") {
			if store.MatchString(block) {
				require.NotRegexp(t, compacted, block, name)
				recipes++
			}
		}
		require.GreaterOrEqual(t, recipes, want, name)
	}
	for _, name := range []string{"cmd/cluster.sh", "docs/production.md"} {
		require.Regexp(t, store, repoText(t, name), name)
		require.NotRegexp(t, compacted, repoText(t, name), name)
	}
	// These recipes take their store from the checklist.
	for _, name := range []string{"docs/cluster.md", "docs/security.md"} {
		require.Regexp(
			t,
			`(Add the keys of|Follow) the \[production checklist\]\(production\.md\)`,
			repoText(t, name),
			name,
		)
	}
}

// An upgrade replaces these files, also a package's configuration if it was never edited.
func TestShippedFilesLeaveTheTierAlone(t *testing.T) {
	t.Parallel()
	comment := regexp.MustCompile(`(?m)^\s*#.*`)
	for _, pattern := range []string{
		"packages/*", "container/Dockerfile", "container/*.properties", "kubernetes*/*.yaml", "modules/machines/install.sh",
	} {
		files, _ := filepath.Glob(repoPath(t, "terraform", pattern))
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			active := comment.ReplaceAllString(string(text), "")
			require.NotRegexp(t, `(?i)remote[._]stor(e[._]url|age)`, active, file)
			require.NotRegexp(t, `(?i)remote[._]recovery`, active, file)
		}
	}
}

func TestComposeKeepsTheDefaultsOfTheBackup(t *testing.T) {
	t.Parallel()
	compose, dir := deployTool(t, "docker-compose"), t.TempDir()
	for _, name := range []string{"compose.yaml", "compose.secure.yaml"} {
		tfWrite(t, filepath.Join(dir, "terraform/container", name), repoText(t, "terraform/container/"+name))
	}
	for _, more := range []string{"", "-f terraform/container/compose.secure.yaml"} {
		var file struct{ Services map[string]composeService }
		text := boxShell(t, dir, `MINIO_ROOT_PASSWORD=own "$1" -f terraform/container/compose.yaml $2 config --format json`,
			compose, more)
		require.NoError(t, json.Unmarshal([]byte(text), &file), text)
		for _, broker := range []string{"broker1", "broker2", "broker3"} {
			require.NotContains(t, file.Services[broker].Environment, tierCompactedVariable)
			require.Empty(t, file.Services[broker].Environment["STRANDLINE_REMOTE_RECOVERY_WINDOW_MS"])
		}
	}
}

func TestOwnMachinesKeepTheDefaultsOfTheBackup(t *testing.T) {
	t.Parallel()
	r := tfRender(t, "examples/own-machines", map[string]any{
		"hosts":         []string{"a"},
		"endpoint":      "http://minio:9000",
		"binary_url":    "file:///strandline",
		"binary_sha256": strings.Repeat("0", 64),
		"secure":        true,
	})
	require.NotContains(t, tfOutput[map[string]string](r, "install_scripts")["1"], "remote.storage")
	printed := regexp.MustCompile(`settings += \{.*compression.*`).FindString(repoText(t, "docs/terraform.md"))
	tfWrite(t, filepath.Join(r.dir, "terraform.tfvars"), printed+"\n")
	r.run("apply", "-auto-approve")
	require.Contains(t, tfOutput[map[string]string](r, "install_scripts")["1"], "\nlog.remote.compression.type=zstd\n")
	require.NotContains(t, tfOutput[map[string]string](r, "install_scripts")["1"], recoveryWindow)
}

// The part of the AWS module that knows a cluster's age needs no provider.
func TestAnAWSClusterKeepsTheSettingsThatItBeganWith(t *testing.T) {
	t.Parallel()
	const inputs = `
variable "name" { default = "strandline" }
variable "vpc_cidr" { default = "10.0.0.0/16" }
variable "existing_vpc" { default = null }
variable "settings" {
  type    = map(string)
  default = {}
}
locals {
  region  = "us-east-1"
  own_vpc = true
}
`
	const earlier = `resource "terraform_data" "identity" { input = { name = var.name, region = local.region, vpc = var.vpc_cidr } }`
	present := repoText(t, "terraform/modules/aws/identity.tf") + `output "settings" { value = local.settings }`
	apply := func(r *tfRoot, module string, args ...string) string {
		tfWrite(t, filepath.Join(r.dir, "main.tf"), inputs+module+"\n")
		r.run("init")
		return r.run(append([]string{"apply", "-auto-approve"}, args...)...)
	}

	existing := tfOpen(t, "existing")
	apply(existing, earlier)
	require.Contains(t, apply(existing, present), "0 added, 0 changed, 0 destroyed")
	require.Equal(t, map[string]string{
		"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}, tfOutput[map[string]string](existing, "settings"))

	fresh := tfOpen(t, "fresh")
	apply(fresh, present)
	fresh.run("plan", "-detailed-exitcode")
	require.NotContains(t, tfOutput[map[string]string](fresh, "settings"), recoveryWindow)
	require.NotContains(t, tfOutput[map[string]string](fresh, "settings"), tierCompacted)
	apply(fresh, present, `-var=settings={"`+tierCompacted+`"="false"}`)
	require.Equal(t, "false", tfOutput[map[string]string](fresh, "settings")[tierCompacted])
}

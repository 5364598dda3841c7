//go:build deploy

package deploy

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

// passwordKeys returns each key of type password, also with a listener's prefix.
func passwordKeys(t *testing.T) (keys []string) {
	for _, key := range config.BrokerKeys() {
		if key.Type == config.Password {
			keys = append(keys, key.Name, "listener.name.client."+key.Name)
		}
	}
	require.Contains(t, keys, "admin.token")
	return keys
}

// chartRefusedSettings returns the keys that the chart refuses as secrets.
func chartRefusedSettings(t *testing.T, settings map[string]string) []string {
	values, err := json.Marshal(object{"settings": settings})
	require.NoError(t, err)
	cmd := exec.Command(helmTool(t), "template", repoPath(t, chartDir), "--kube-version=1.28.0", "-f", "-")
	cmd.Stdin = strings.NewReader(string(values))
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	require.NotContains(t, string(out), "hunter2")
	refusal := regexp.MustCompile(`remove (.*) from the values: a ConfigMap`).FindSubmatch(out)
	require.NotNil(t, refusal, "%s", out)
	return strings.Split(string(refusal[1]), ", ")
}

func TestChartKeepsSecretsOutOfConfigMaps(t *testing.T) {
	t.Parallel()
	all, references := map[string]string{}, map[string]string{}
	for _, key := range config.BrokerKeys() {
		// The prefix gets a key past the chart's other refusals.
		all["listener.name.client."+key.Name] = "hunter2"
	}
	for _, key := range passwordKeys(t) {
		all[key], references[key] = "hunter2", "${env:NAME}"
	}
	require.ElementsMatch(t, passwordKeys(t), chartRefusedSettings(t, all))
	require.Empty(t, chartRefusedSettings(t, references))

	settings, secrets := map[string]string{}, []string{}
	for i, c := range []struct {
		key, value string
		secret     bool
	}{
		{"admin.token", "", false},
		{"admin.token", "${env:A}hunter2", true},
		{"user.info", "${env:USER}:${env:PASSWORD}", false},
		{"sasl.jaas.config", `a.Module required;`, false},
		{"sasl.jaas.config", `a.Module required ssl.truststore.location="/ca.pem";`, false},
		{"sasl.jaas.config", `a.Module required username="a" password="${file:/a:b}" user_b="${env:B}";`, false},
		{"sasl.jaas.config", `a.Module required username="a" password = "hunter2";`, true},
		{"sasl.jaas.config", `a.Module required user_a="hunter2" user_b="${env:B}";`, true},
		{"sasl.jaas.config", `a.Module required clientSecret=hunter2;`, true},
		{"url", "https://example.com:8081/a@b", false},
		{"url", "https://user:${env:PASSWORD}@example.com", false},
		{"url", "https://user:hunter2@example.com", true},
		{"url", "https://example.com/?sv=1&sig=hunter2", true},
	} {
		key := fmt.Sprint("case", i, ".", c.key)
		settings[key] = c.value
		if c.secret {
			secrets = append(secrets, key)
		}
	}
	require.ElementsMatch(t, secrets, chartRefusedSettings(t, settings))
}

// A plan for each key would be slow, and Terraform's regular expressions are Go's.
func TestTerraformCloudInputsRefuseEachPassword(t *testing.T) {
	t.Parallel()
	for _, example := range []string{"gke", "aks"} {
		text := repoText(t, "terraform/examples/"+example+"/variables.tf")
		filter := func(argument string) *regexp.Regexp {
			found := regexp.MustCompile(`can\(regex\("(.*)", ` + argument + `\)\)`).FindStringSubmatch(text)
			require.NotNil(t, found, argument)
			return regexp.MustCompile(strings.ReplaceAll(found[1], `\\`, `\`))
		}
		for _, key := range passwordKeys(t) {
			require.Regexp(t, filter("key"), key)
			require.Regexp(t, filter("variable.name"), "STRANDLINE_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_")))
		}
	}
}

func TestChartGivesWritersTheirOwnKeysAndRights(t *testing.T) {
	t.Parallel()
	const values = `{monitoring: {serviceMonitor: true}, tableWriters: {own: {topics: [c], warehouse: w, clientSecretName: mine},
  lake: {topics: [%s], warehouse: w, args: [--group-suffix, two, --latest]}}}`
	job := func(objects map[string]any) (string, any) {
		for name, job := range objects {
			if strings.HasPrefix(name, "Job/") {
				return name, chartField(job, "spec", "template", "spec", "containers")
			}
		}
		return "", nil
	}
	objects := chartRender(t, "strandline", fmt.Sprintf(values, "a, b"))
	name, grants := job(objects)
	require.Len(t, grants, 2)
	require.Contains(t, fmt.Sprint(grants), "--principal=User:CN=table-lake --table --topic=a --topic=b]")
	require.Contains(t, fmt.Sprint(grants), "=Read --group=strandline-table-a:two --group=strandline-table-b:two]")
	other, _ := job(chartRender(t, "strandline", fmt.Sprintf(values, "a")))
	require.NotEqual(t, name, other, "Kubernetes refuses to change a Job")

	writer := fmt.Sprint(objects["Deployment/strandline-table-lake"])
	require.Contains(t, writer, "secretName:strandline-table-lake")
	require.NotContains(t, writer, "strandline-security")
	require.NotContains(t, writer, "strandline-settings")
	require.Contains(t, fmt.Sprint(objects["StatefulSet/strandline"]), "strandline-settings")
	require.Equal(t, "strandline-prometheus",
		chartField(objects, "ServiceMonitor/strandline", "spec", "endpoints", 0, "tlsConfig", "keySecret", "name"))
	for name := range objects {
		require.NotContains(t, name, "Secret/", "a template makes no keys")
	}
}

//go:build deploy

package deploy

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func TestTerraformRefusesEveryPasswordInSettings(t *testing.T) {
	t.Parallel()
	settings, secrets := map[string]string{}, []string{}
	for _, key := range config.BrokerKeys() {
		settings[key.Name] = "1"
		if key.Type == config.Password {
			settings["listener.name.client."+key.Name] = "1"
			secrets = append(secrets, key.Name, "listener.name.client."+key.Name)
		}
	}
	r := tfOpen(t, "modules/machines")
	r.vars = object{
		"nodes": object{"1": object{"host": "a"}}, "store": object{"bucket": "logs"}, "security": object{},
		"settings": settings,
	}
	r.run("init")
	out, err := r.try(r.program, "plan")
	require.Error(t, err)
	list, _, found := strings.Cut(strings.Join(strings.Fields(out), " "), " from settings, because user data")
	require.True(t, found, out)
	refused := strings.Split(list[strings.LastIndex(list, "Remove ")+len("Remove "):], ", ")
	require.NotEmpty(t, secrets)
	require.Subset(t, refused, secrets)
	require.NotContains(t, refused, "sasl.oauthbearer.token.endpoint.url")
	require.NotContains(t, refused, "ssl.truststore.location")
}

// guardMachine runs the install script's check on a folder, and prints the command with which it would get shared keys.
const guardMachine = `
data=$PWD config=$PWD/server.properties trusted=$PWD/ca.pem binary=echo work=work region=r shared_nodes=1=a
systemctl() { false; }
earlier=$(earlier_security)
check_security
[[ -z $shared_url ]] || agree_on_keys
`

func TestInstallKeepsTheSecurityOfTheData(t *testing.T) {
	t.Parallel()
	functions, found := strings.CutSuffix(repoText(t, "terraform/modules/machines/install.sh"), "main </dev/null\n")
	require.True(t, found)
	const (
		insecure = "security_port= shared_url="
		own      = "security_port=9094 shared_url="
		shared   = "security_port=9094 shared_url=s3://keys"

		secureConfig   = "listeners=CLIENT://:9092\nlistener.security.protocol.map=CLIENT:SASL_SSL,INTERNAL:SSL\n"
		insecureConfig = "listeners=PLAINTEXT://:9092\n"
	)
	type files = map[string]string
	for i, c := range []struct {
		files           files
		empty           bool
		inputs, refusal string
		trusts          bool
	}{
		{empty: true, inputs: shared},
		{empty: true, files: files{"server.properties": insecureConfig}, inputs: own},
		{files: files{"ca.pem": "CA"}, inputs: shared, trusts: true},
		{files: files{"ca.pem": "CA"}, inputs: shared + " convert_to=secure", trusts: true},
		{files: files{"ca.pem": "CA"}, inputs: own},
		{files: files{"ca.pem": "CA"}, inputs: insecure, refusal: "has run with logins"},
		{files: files{"ca.pem": "CA"}, inputs: insecure + " convert_to=insecure"},
		{files: files{"ca.pem": ""}, inputs: insecure},
		{files: files{"ca.pem": ""}, inputs: shared, refusal: "has run without logins"},
		{files: files{"ca.pem": ""}, inputs: shared + " convert_to=secure"},
		// Release 0.15 left nothing on the disk.
		{files: files{"server.properties": secureConfig}, inputs: own},
		{files: files{"server.properties": secureConfig}, inputs: insecure, refusal: "has run with logins"},
		{files: files{"server.properties": insecureConfig}, inputs: insecure},
		{files: files{"server.properties": insecureConfig}, inputs: own, refusal: "has run without logins"},
		{inputs: insecure},
		{inputs: own},
		{inputs: shared, refusal: "older data"},
		{inputs: shared + " convert_to=secure"},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range c.files {
				tfWrite(t, filepath.Join(dir, name), text)
			}
			if !c.empty {
				tfWrite(t, filepath.Join(dir, "metadata/meta.properties"), "")
			}
			cmd := exec.Command("bash", "-c", "convert_to= "+c.inputs+"\n"+functions+guardMachine)
			cmd.Dir = dir
			out, err := tfCapture(cmd)
			require.Equal(t, c.refusal != "", err != nil, "%+v: %s", c, out)
			require.Contains(t, out, c.refusal)
			require.Equal(t, c.trusts, strings.Contains(out, "--trust"), out)
		})
	}
}

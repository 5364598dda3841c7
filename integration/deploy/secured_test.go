//go:build deploy

package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// The first machine downloads its files, as on AWS. The others are given a copy.
func TestUserDataSecured(t *testing.T) {
	t.Parallel()
	machineTools(t)
	aws := machineAWS(t)
	if !kit.Isolated(t) {
		return
	}
	rack, store, dir := machineNewRack(t), kit.StartMinIO(t, "logs"), t.TempDir()
	const initialize = `"$1" security init . --client prometheus --node 1=broker-1.strandline.internal --node 2=broker-2.strandline.internal --node 3=broker-3.strandline.internal`
	boxShell(t, dir, initialize, kit.Binary(t))
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		return string(text)
	}
	nodes, endpoint := map[string]any{}, "http://"+kit.StartProxyOn(t, rack.outside, store.Addr).Addr
	for id := range rack.sites {
		nodes[id] = map[string]string{"host": "broker-" + id + ".strandline.internal"}
	}
	r := tfRender(t, "modules/machines", map[string]any{
		"nodes":    nodes,
		"binary":   machineBinary(t, rack.outside),
		"security": map[string]string{"url": "s3://logs/keys"},
		"store":    map[string]string{"bucket": "logs", "endpoint": endpoint},
	})
	user := policyUser(t, store, tfOutput[string](r, "store_policy"))
	downloading := tfOutput[map[string]string](r, "install_scripts")["1"]
	r.vars["security"] = map[string]string{}
	r.run("apply", "-auto-approve")
	scripts := tfOutput[map[string]string](r, "install_scripts")
	files := []string{"node.pem", "ca.pem", "users.properties"}

	first := rack.machine("1", user)
	for _, name := range files {
		_, err := store.Client().FPutObject(t.Context(), "logs", "keys/node-1/"+name, dir+"/node-1/"+name,
			minio.PutObjectOptions{})
		require.NoError(t, err)
	}
	out, err := tfCapture(first.command(scripts["1"], "bash"))
	require.Error(t, err)
	require.Contains(t, out, "copy this node's folder")
	out, err = tfCapture(first.command(downloading, "timeout", "120", "bash"))
	require.Error(t, err)
	require.Contains(t, out, "install aws")
	first.sh(`ln -sf "$1" /usr/bin/aws`, aws)
	first.run(downloading, "env", "AWS_ENDPOINT_URL="+endpoint, "AWS_ACCESS_KEY_ID="+user,
		"AWS_SECRET_ACCESS_KEY="+policySecret, "bash")
	first.start()
	var last *machine
	for _, id := range []string{"2", "3"} {
		last = rack.machine(id, user)
		for _, name := range files {
			last.write("/etc/strandline/security/"+name, read("node-"+id+"/"+name))
		}
		last.run(scripts[id], "bash")
		last.start()
	}
	last.env = append(last.env, "STRANDLINE_COMMAND_CONFIG=/etc/strandline/client.properties")
	last.awaitHealth(3)
	last.cli("", "health", "--wait")
	require.Equal(t, "750\n640\n", last.sh("cd /etc/strandline/security; stat -c %a . node.pem"))

	for _, name := range []string{
		"admin/client.properties", "admin/client.pem", "admin/ca.pem", "prometheus/client.pem",
	} {
		last.write(dir+"/"+name, read(name))
	}
	require.Contains(t, last.cli("", "whoami", "-b", tfOutput[string](r, "bootstrap_servers"),
		"--command-config", dir+"/admin/client.properties"), "User:admin")
	curl := func(args ...string) string {
		return last.run("", append([]string{"curl", "-sS", "--cacert", dir + "/admin/ca.pem"}, args...)...)
	}
	urls := tfOutput[map[string]string](r, "admin_urls")
	require.Contains(t, curl("--cert", dir+"/prometheus/client.pem", urls["1"]+"/metrics"), "strandline_build_info")
	require.NotContains(t, curl(urls["1"]+"/metrics"), "strandline_build_info")

	// A renewal needs no restart.
	boxShell(t, dir, "rm node-3/node.pem; "+initialize, kit.Binary(t))
	renewed := read("node-3/node.pem")
	last.run(renewed, "tee", "/etc/strandline/security/node.pem")
	kit.Eventually(t, time.Minute, "the node shows the new certificate", func() bool {
		return strings.Contains(curl("-w", "%{certs}", urls["3"]+"/livez"),
			strings.TrimSpace(renewed[strings.Index(renewed, "-----BEGIN CERTIFICATE"):]))
	})
}

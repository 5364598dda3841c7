//go:build deploy

package deploy

import (
	"os"
	"path/filepath"
	"slices"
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

// useRecipesOf puts the recipes of a commit in the place of this tree's. The function that it returns undoes that,
// and keeps the state.
func (r *tfRoot) useRecipesOf(commit string) (upgrade func()) {
	home := filepath.Join(r.dir, "../../..")
	boxShell(r.t, home, `mv terraform present; git -C "$1" archive "$2" terraform | tar -x`, repoPath(r.t), commit)
	return func() {
		boxShell(r.t, home, "rm -r terraform/modules; cp -r present/. terraform")
		r.run("init")
	}
}

func TestUserDataKeepsTheSecurityOfAnOlderCluster(t *testing.T) {
	t.Parallel()
	machineTools(t)
	old, ok := kit.EarlierBuild(t, lastOpenRelease)
	if !ok {
		t.Skip("this checkout lacks release 0.15")
	}
	if !kit.Isolated(t) {
		return
	}
	const host = "broker-1.strandline.internal"
	rack, store, keys := machineNewRack(t), kit.StartMinIO(t, "strandline"), t.TempDir()
	r := tfOpen(t, "examples/own-machines")
	upgrade := r.useRecipesOf(lastOpenRelease)
	r.vars = object{"hosts": []string{host}, "endpoint": "http://" + kit.StartProxyOn(t, rack.outside, store.Addr).Addr}
	useBinary := func(name string) {
		binary := machineServe(t, rack.outside, name)
		r.vars["binary_url"], r.vars["binary_sha256"] = binary["url"], binary["sha256"]
	}
	script := func(args ...string) string {
		r.run(append([]string{"apply", "-auto-approve"}, args...)...)
		return tfOutput[map[string]string](r, "install_scripts")["1"]
	}
	useBinary(old)
	r.run("init")
	first := script()
	m := rack.machine("1", policyUser(t, store, tfOutput[string](r, "store_policy")))
	m.run(first, "bash")
	m.start()
	m.awaitHealth(1)
	m.cli("kept\n", "produce", "events")
	install := func(script string) {
		m.stop()
		m.run(script, "bash")
		m.start()
		m.awaitHealth(1)
		require.Equal(t, "kept\n", m.cli("", "consume", "events", "--offset", "earliest", "--count", "1"))
	}
	machineRefuses := func(script, message string) {
		const sums = "cat /etc/strandline/server.properties /usr/bin/strandline | sha256sum"
		before := m.sh(sums)
		out, err := tfCapture(m.command(script, "bash"))
		require.Error(t, err)
		require.Contains(t, out, message)
		require.Equal(t, before, m.sh(sums))
	}

	upgrade()
	useBinary(kit.Binary(t))
	r.refuses("add: secure = false", "apply", "-auto-approve")
	require.Equal(t, first, tfOutput[map[string]string](r, "install_scripts")["1"])
	// The state of 0.15 does not tell the choice, so only the machine can refuse a wrong one.
	boxShell(t, r.dir, "cp terraform.tfstate older")
	machineRefuses(script("-var=secure=true"), "secure = false")
	boxShell(t, r.dir, "mv older terraform.tfstate")
	r.vars["secure"] = false
	insecure := script()
	install(insecure)

	r.vars["secure"] = true
	r.refuses("began without logins", "plan")
	r.vars["convert_to"] = "secure"
	boxShell(t, keys, `"$1" security init . --node 1="$2"`, kit.Binary(t), host)
	for _, name := range []string{"node.pem", "ca.pem", "users.properties"} {
		m.write("/etc/strandline/security/"+name, boxShell(t, keys, `cat "node-1/$1"`, name)+"\n")
	}
	anonymous := m.env
	m.env = append(slices.Clone(m.env), "STRANDLINE_COMMAND_CONFIG=/etc/strandline/client.properties")
	install(script())
	machineRefuses(insecure, "has run with logins")

	r.vars["secure"], r.vars["convert_to"], m.env = false, "insecure", anonymous
	install(script())
}

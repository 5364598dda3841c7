//go:build deploy

package deploy

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

const machineDevice = "/dev/disk/by-id/data"

// machineBinary serves this tree's binary, and returns the module's input for it.
func machineBinary(t *testing.T, host string) map[string]string {
	return machineServe(t, host, kit.Binary(t))
}

func machineServe(t *testing.T, host, binary string) map[string]string {
	ln, err := net.Listen("tcp", host+":0")
	require.NoError(t, err)
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, binary) }),
	}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	return map[string]string{
		"url":    "http://" + ln.Addr().String() + "/strandline?a=1&b=[2]",
		"sha256": machineSum(t, binary),
	}
}

// machineRack has a network namespace, a name and a disk for each of three brokers.
type machineRack struct {
	t       *testing.T
	outside string // the test's own address
	network *kit.Namespaces
	hosts   string
	sites   map[string]kit.Site
	disks   map[string]string
}

func machineNewRack(t *testing.T) *machineRack {
	r := &machineRack{t: t, hosts: "127.0.0.1 localhost\n", sites: map[string]kit.Site{}, disks: map[string]string{}}
	r.network = kit.NewNamespaces(t)
	for n := range int32(3) {
		id, site := fmt.Sprint(n+1), r.network.Site(n+1)
		r.sites[id], r.disks[id], r.outside = site, machineDisk(t, 2<<30), site.Outside
		r.hosts += site.Admin + " broker-" + id + ".strandline.internal\n"
	}
	return r
}

// machine returns a fresh machine at a broker's address, with a MinIO user's key.
func (r *machineRack) machine(id, user string) *machine {
	m := machineNew(r.t, r.sites[id].Wrapper)
	m.write("/etc/hosts", r.hosts)
	m.write("/etc/strandline/environment", "AWS_ACCESS_KEY_ID="+user+"\nAWS_SECRET_ACCESS_KEY="+policySecret+"\n")
	return m
}

func TestUserDataFormsACluster(t *testing.T) {
	t.Parallel()
	machineTools(t)
	if !kit.Isolated(t) {
		return
	}
	rack, store := machineNewRack(t), kit.StartMinIO(t, "logs")
	job := policyNewJob(t, store, rack.outside, "tier/")
	nodes := map[string]any{}
	for id := range rack.sites {
		nodes[id] = map[string]string{
			"host":        "broker-" + id + ".strandline.internal",
			"rack":        "zone-" + id,
			"data_device": machineDevice,
		}
	}
	r := tfRender(t, "modules/machines", map[string]any{
		"nodes":    nodes,
		"insecure": true,
		"binary":   machineBinary(t, rack.outside),
		"settings": policySettings,
		"store":    map[string]string{"bucket": "logs", "prefix": "tier", "endpoint": job.endpoint},
	})
	scripts := tfOutput[map[string]string](r, "install_scripts")
	user := policyUser(t, store, tfOutput[string](r, "store_policy"))
	machines := map[string]*machine{}
	for id, script := range scripts {
		machines[id] = rack.machine(id, user)
		machines[id].boot(script, rack.disks[id], machineDevice)
	}
	client := machines["1"]
	client.env = append(client.env, "STRANDLINE_BOOTSTRAP="+tfOutput[string](r, "bootstrap_servers"))
	require.Contains(t, client.awaitHealth(3), "zone-3")
	for _, url := range tfOutput[map[string]string](r, "admin_urls") {
		client.run("", "curl", "-fsS", url+"/metrics")
	}
	client.sh(`systemd-analyze verify strandline.service; [ "$(stat -c %a /etc/strandline/environment)" = 600 ]`)
	job.cli = client.cli
	require.NoError(t, job.write())

	// A new machine takes over a disk and a name. Its address and its user id differ.
	const identity = "cat /var/lib/strandline/metadata/meta.properties"
	before := machines["2"].sh(identity)
	machines["2"].stop()
	machines["2"].sh("umount /var/lib/strandline")
	old := rack.sites["2"]
	machines["2"].sh("ip link set eth0 down")
	rack.sites["2"] = rack.network.Site(4)
	rack.hosts = strings.Replace(rack.hosts, old.Admin, rack.sites["2"].Admin, 1)
	for _, m := range machines {
		m.write("/etc/hosts", rack.hosts)
	}
	successor := rack.machine("2", user)
	successor.sh("userdel strandline || true; useradd --uid 4321 strandline")
	successor.boot(scripts["2"], rack.disks["2"], machineDevice)
	client.awaitHealth(3)
	require.Equal(t, before, successor.sh(identity))

	// The script runs again beside a live broker, and a reboot finds the disk in fstab.
	machines["3"].run(scripts["3"], "bash")
	machines["3"].stop()
	machines["3"].sh(`umount /var/lib/strandline; [ "$(wc -l </etc/fstab)" = 1 ]
mkdir /dev/disk/by-uuid; ln -s ../../nvme1n1 "/dev/disk/by-uuid/$(blkid -p -o value -s UUID /dev/nvme1n1)"; mount -a; ` +
		identity)
	machines["3"].start()
	client.awaitHealth(3)
	require.NoError(t, job.finish())
}

func TestUserDataGrowsOneBrokerToThree(t *testing.T) {
	t.Parallel()
	machineTools(t)
	if !kit.Isolated(t) {
		return
	}
	rack, store := machineNewRack(t), kit.StartMinIO(t, "strandline")
	binary := machineBinary(t, rack.outside)
	hosts := []string{"broker-1.strandline.internal", "broker-2.strandline.internal", "broker-3.strandline.internal"}
	r := tfRender(t, "examples/own-machines", map[string]any{
		"hosts": hosts[:1], "endpoint": "http://" + kit.StartProxyOn(t, rack.outside, store.Addr).Addr,
		"binary_url": binary["url"], "binary_sha256": binary["sha256"], "secure": false,
	})
	user := policyUser(t, store, tfOutput[string](r, "store_policy"))
	install := func(m *machine, id string) {
		m.run(tfOutput[map[string]string](r, "install_scripts")[id], "bash")
		m.start()
	}
	first := rack.machine("1", user)
	install(first, "1")
	first.awaitHealth(1)
	first.cli("kept\n", "produce", "events")

	// The steps of docs/terraform.md: first the brokers, then the votes, then the files.
	r.vars["hosts"], r.vars["voter_count"] = hosts, 1
	r.run("apply", "-auto-approve")
	machines := []*machine{first}
	for _, id := range []string{"2", "3"} {
		m := rack.machine(id, user)
		install(m, id)
		m.awaitHealth(1)
		machines = append(machines, m)
	}
	for i, host := range hosts[1:] {
		first.cli("", "cluster", "add-voter", fmt.Sprintf("%d@%s:9093", i+2, host))
	}
	first.awaitHealth(3)
	r.vars["voter_count"] = 3
	r.run("apply", "-auto-approve")
	for i, m := range machines {
		m.stop()
		install(m, fmt.Sprint(i+1))
		m.awaitHealth(3)
	}
	first.cli("", "topic", "alter", "--all", "--replication-factor", "3")
	first.stop()
	require.Equal(t, "kept\n",
		first.cli("", "consume", "events", "-b", hosts[1]+":9092", "--offset", "earliest", "--count", "1"))
}

// machineTools looks for the tools first, because a skip inside Isolated is not visible.
func machineTools(t *testing.T) {
	kit.Tool(t, "minio")
	for _, name := range []string{"tofu", "mc", "curl", "systemctl", "mkfs.ext4", "losetup"} {
		deployTool(t, name)
	}
}

func TestUserDataGuards(t *testing.T) {
	t.Parallel()
	machineTools(t)
	if !kit.Isolated(t) {
		return
	}
	const text = "it's \"ü\" $(touch /ran) `touch /ran` ${HOME} %s \\n \\"
	binary := machineBinary(t, "127.0.0.1")
	script := tfOutput[map[string]string](tfRender(t, "modules/machines", map[string]any{
		"nodes":  map[string]any{"1": map[string]string{"host": "localhost", "rack": text, "data_device": machineDevice}},
		"binary": binary, "insecure": true, "settings": map[string]string{"num.partitions": "2"},
		"store": map[string]string{"bucket": "logs", "endpoint": "http://" + kit.FreeAddr(t)},
	}), "install_scripts")["1"]
	fresh := func(t *testing.T) (*machine, string) {
		m, disk := machineNew(t, nil), machineDisk(t, 160<<20)
		m.write("/etc/strandline/environment", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n")
		m.attach(disk, machineDevice)
		return m, disk
	}
	refuses := func(m *machine, script, message string) {
		out, err := tfCapture(m.command(script, "timeout", "180", "bash"))
		require.Error(m.t, err)
		require.Contains(m.t, out, message)
		m.sh("[ ! -e /usr/bin/strandline ]; [ ! -e /etc/systemd/system/strandline.service ]; [ ! -e /etc/fstab ]")
	}

	t.Run("text stays text", func(t *testing.T) {
		m, _ := fresh(t)
		m.run(script, "bash")
		require.Contains(t, m.cli("", "server", "--config", "/etc/strandline/server.properties", "--check-config"), text)
		m.sh("[ ! -e /ran ]")
	})
	t.Run("foreign files", func(t *testing.T) {
		m, _ := fresh(t)
		m.sh("echo kept >/tmp/photo; mkfs.ext4 -q -d /tmp /dev/nvme1n1")
		refuses(m, script, "not a broker's")
		require.Equal(t, "kept\nroot\n", m.sh("mount /dev/nvme1n1 /root; cat /root/photo; stat -c %U /root/photo"))
	})
	for message, c := range map[string]struct{ prepare, from, to string }{
		"checksum mismatch":    {from: binary["sha256"], to: strings.Repeat("0", 64)},
		"copy the binary":      {from: binary["url"], to: "file:///var/tmp/strandline"},
		"correct the settings": {from: "num.partitions", to: "num.partitons"},
		"AWS_ACCESS_KEY_ID":    {prepare: "rm /etc/strandline/environment"},
		"holds swap":           {prepare: "mkswap $1"},
		"holds partitions":     {prepare: `{ head -c 510 /dev/zero; printf '\125\252'; } >$1`},
		"damaged file system":  {prepare: "mkfs.ext4 -q -b 4096 $1; head -c 4096 /dev/zero >$1"},
		"the mount would hide": {prepare: "mkdir -p /var/lib/strandline/logs"},
		"another disk":         {prepare: "mkdir /var/lib/strandline; mount -t tmpfs none /var/lib/strandline"},
	} {
		t.Run(message, func(t *testing.T) {
			m, disk := fresh(t)
			m.sh(c.prepare, machineDevice)
			before := machineSum(t, disk)
			refuses(m, strings.Replace(script, c.from, c.to, 1), message)
			require.Equal(t, before, machineSum(t, disk), "the disk has changed")
		})
	}
}

func TestUserDataUnderSystemd(t *testing.T) {
	files := t.TempDir()
	// The machine has no network, so nothing listens at this endpoint.
	r := tfRender(t, "modules/machines", map[string]any{
		"nodes": map[string]any{"1": map[string]string{"host": "127.0.0.1"}}, "insecure": true,
		"store": map[string]string{"bucket": "logs", "endpoint": "http://127.0.0.1:9000"},
	})
	tfWrite(t, files+"/install", tfOutput[map[string]string](r, "install_scripts")["1"])
	tfWrite(t, files+"/new.deb", "") // pkgMachine recognises its root by this file
	boxShell(t, files, `cp "$1" strandline`, kit.Binary(t))
	m := pkgBoot(t, files)
	m.sh(`mv /packages/strandline /usr/bin
		printf 'AWS_%s\n' ACCESS_KEY_ID=a SECRET_ACCESS_KEY=b EC2_METADATA_DISABLED=true | install -D -m 600 /dev/stdin /etc/strandline/environment
		bash </packages/install; strandline health --wait; echo kept | strandline produce greetings`)
	pid := m.show("MainPID")
	require.Equal(t, "enabled", m.show("UnitFileState"))
	m.sh("grep -qz AWS_ACCESS_KEY_ID=a /proc/" + pid + "/environ")

	_, err := m.try("sed s/^log.dirs/log.dirz/ /packages/install | bash")
	require.Error(t, err)
	require.Equal(t, pid, m.show("MainPID"), "a wrong setting must leave the broker running")
	out, err := m.try("sed 's/^node.id=1/node.id=3/; s/voters=1@/voters=3@/' /packages/install | bash")
	require.Error(t, err)
	require.Contains(t, out, "has the data of node.id=1")
	require.Equal(t, pid, m.show("MainPID"))
	out, err = m.try("sed 's|^remote.cache.dir=.*|remote.cache.dir=/srv/cache|' /packages/install | bash")
	require.Error(t, err)
	require.Contains(t, out, "the broker has exited")
	const secured = `sed "s/^security_port=''/security_port=9094/; s/^convert_to=''/convert_to=secure/" /packages/install | bash`
	m.sh("bash </packages/install; strandline health --wait")
	out, err = m.try(secured)
	require.Error(t, err)
	require.Contains(t, out, "stop all brokers")
	require.NotEqual(t, pid, m.show("MainPID"))
	require.Contains(t, m.sh(pkgRead), "kept")
}

//go:build deploy

package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

const (
	// engineVariable names the engine's folder, in the process that has namespaces of its own.
	engineVariable = "TEST_ENGINE_DIR"
	engineImage    = "localhost/strandline:local"
)

// engineSettings let podman run without systemd, and within this process's limits.
const engineSettings = `[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
image_copy_tmp_dir = "storage"
lock_type = "file"
runtime = "runc"
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
`

const engineStorage = `[storage]
driver = "overlay"
runroot = "/run/storage"
graphroot = "%s/storage"
`

// engine is a podman or a Docker that has the image. Its scripts find docker, docker-compose and strandline on the PATH.
type engine struct {
	t   *testing.T
	dir string
}

// withEngine runs the test again with its own network, mounts and process ids, and calls test there.
// So the test can use the manual's ports, pulls no image, and leaves no firewall rule or process.
func withEngine(t *testing.T, test func(e engine)) {
	if dir := os.Getenv(engineVariable); dir != "" {
		test(startEngine(t, dir))
		return
	}
	t.Parallel()
	if _, err := exec.LookPath("podman"); err != nil {
		kit.MissingFrom(t, "podman", "nightly-tests")
	}
	deployTool(t, "docker-compose")
	kit.Tool(t, "minio")
	kit.Tool(t, "curl")
	runInNamespaces(t, t.TempDir())
}

// runInNamespaces runs the test again with its own network, mounts and process ids, and with dir as the engine's folder.
func runInNamespaces(t *testing.T, dir string) {
	imageBuilt(t)
	// The shell stays as process 1, which must reap the monitors of containers.
	cmd := exec.Command(kit.Tool(t, "unshare"), "--net", "--pid", "--mount-proc", "--kill-child",
		"bash", "-c", `"$@"; exit`, "bash", os.Args[0], "-test.v", "-test.timeout=15m", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), engineVariable+"="+dir)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, kit.StartChild(cmd))
	require.NoError(t, cmd.Wait())
}

func startEngine(t *testing.T, dir string) engine {
	e := engine{t, dir}
	image := imageBuilt(t)
	// Overlays need a file system that is not one itself.
	e.sh(`ip link set lo up; mount -t tmpfs run /run; mount -t tmpfs engine "$1"`, dir)
	e.sh(`mkdir bin; ln -s "$(command -v podman)" bin/docker; ln -s "$@" bin`,
		deployTool(t, "docker-compose"), kit.Tool(t, "minio"), image.Root+image.Entrypoint[0])
	t.Setenv("PATH", dir+"/bin:"+os.Getenv("PATH"))
	t.Setenv("CONTAINERS_CONF", e.write("containers.conf", engineSettings))
	t.Setenv("CONTAINERS_STORAGE_CONF", e.write("storage.conf", fmt.Sprintf(engineStorage, dir)))
	t.Setenv("DOCKER_HOST", "unix:///run/engine.sock")
	t.Setenv("no_proxy", "*")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(e.sh(`docker ps -a; docker ps -aq | xargs -rn1 docker logs --tail 30 || true`))
		}
		e.sh(`docker rm --all --force --time 0`)
	})

	// imageBuild has run the first stage, whose base would have to be pulled. Only Docker's format has HEALTHCHECK.
	e.sh(`mkdir context; sed -n '/^FROM scratch/,$p' "$1" >context/Dockerfile
		docker build --format docker --layers=false --build-context "build=$2" -t "$3" context`,
		repoPath(t, "terraform/container/Dockerfile"), filepath.Join(image.Root, "../build"), engineImage)

	// Both jobs end with the namespace. The second replaces the timers of systemd, which run podman's health checks.
	e.sh(`exec >jobs.log 2>&1
		podman system service --time 0 "$DOCKER_HOST" &
		while sleep 2; do podman ps -qf health=starting | xargs -rn1 podman healthcheck run || true; done &`)
	e.await("test -S /run/engine.sock")
	return e
}

// sh returns the output of a script that must succeed.
func (e engine) sh(script string, args ...string) string {
	e.t.Helper()
	return boxShell(e.t, e.dir, script, args...)
}

// await repeats a script until it succeeds.
func (e engine) await(script string) {
	e.t.Helper()
	kit.Eventually(e.t, boxTimeout, script, func() bool { return e.sh("("+script+") &>/dev/null || echo no") == "" })
}

func (e engine) write(name, text string) string {
	name = filepath.Join(e.dir, name)
	require.NoError(e.t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// recipe returns a block of docs/development.md, whose image is engineImage.
func (e engine) recipe(heading, language string) string {
	return kit.Recipe(e.t, repoPath(e.t, "docs/development.md"), heading, language)
}

// prepareCompose copies terraform/container, and provides the images that Compose would build.
// Go's image cannot be pulled, so MINIO_IMAGE names one that is made of this machine's programs.
func (e engine) prepareCompose() {
	e.sh(`umask 022; install -m 644 "$1"/{compose*.yaml,client.properties} .
		for service in broker1 broker2 broker3 table; do docker tag "$2" docker.io/library/strandline-$service; done
		mkdir -p minio/{bin,data,tmp}
		cp $(type -P minio sh mkdir curl) minio/bin
		cp --parents $(ldd minio/bin/* | grep -oP '\s\K/\S+' | sort -u) minio
		tar -c -C minio . | docker import --change 'ENV PATH=/bin' - localhost/minio
		rm -r minio
		docker build --pull=never --build-arg MINIO_IMAGE=localhost/minio \
			-t docker.io/library/strandline-minio "$1/minio"`, repoPath(e.t, "terraform/container"), engineImage)
}

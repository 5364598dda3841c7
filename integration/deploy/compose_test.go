//go:build deploy

package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// composeService is a service as `docker compose config` prints it.
type composeService struct {
	Image string
	Build struct {
		Context, Dockerfile string
		Args                map[string]string
	}
	Entrypoint, Command []string
	WorkingDir          string `json:"working_dir"`
	Environment         map[string]string
	Healthcheck         struct{ Test []string }
	Volumes             []struct{ Type, Source, Target string }
	Ports               []struct {
		HostIP    string `json:"host_ip"`
		Published string
		Target    int
	}
}

func composePublish(t *testing.T, from, to string) { kit.Publish(t, from, to) }

func TestCompose(t *testing.T) {
	t.Parallel()
	composeUp(t, kit.Tool(t, "minio"), false)
}

func TestComposeSecured(t *testing.T) {
	t.Parallel()
	composeUp(t, kit.Tool(t, "minio"), true)
}

// builtMinIOVariable passes the program that was built to the test's process without a network.
const builtMinIOVariable = "TEST_BUILT_MINIO"

func TestComposeBuildsMinIO(t *testing.T) {
	if os.Getenv(builtMinIOVariable) == "" {
		build := composeServices(t, "")["minio"].Build
		image := imageBuild(t, build.Context, build.Dockerfile, t.TempDir())
		t.Setenv(builtMinIOVariable, image.Root+"/usr/local/bin/minio")
	}
	minio := os.Getenv(builtMinIOVariable)
	require.FileExists(t, minio)
	composeUp(t, minio, false)
}

// composeServices returns the services of all the compose files together.
func composeServices(t *testing.T, minioImage string) map[string]composeService {
	var file struct{ Services map[string]composeService }
	text := boxShell(t, repoPath(t, "terraform/container"),
		`export MINIO_IMAGE=$2 MINIO_ROOT_PASSWORD=own
		"$1" -f compose.yaml $(printf -- '-f %s ' compose.*.yaml) --profile '*' config --format json`,
		deployTool(t, "docker-compose"), minioImage)
	require.NoError(t, json.Unmarshal([]byte(text), &file), text)
	return file.Services
}

// An image that a service names could be withdrawn, and a build would overwrite it.
func TestComposeBuildsEveryImage(t *testing.T) {
	t.Parallel()
	services := composeServices(t, "example.com/mine:1")
	for name, s := range services {
		require.Empty(t, s.Image, name)
		require.FileExists(t, filepath.Join(s.Build.Context, s.Build.Dockerfile), name)
	}
	require.Equal(t, "example.com/mine:1", services["minio"].Build.Args["MINIO_IMAGE"])

	build := composeServices(t, "")["minio"].Build
	dockerfile := boxShell(t, build.Context, `cat "$1"`, build.Dockerfile)
	require.Contains(t, dockerfile, "ARG MINIO_IMAGE="+build.Args["MINIO_IMAGE"]+"\n")
	pinned := boxShell(t, repoPath(t), `sed -n 's/^minio_source_version=//p' integration/tools.sh`)
	require.Contains(t, dockerfile, "github.com/minio/minio@"+pinned+"\n")
}

// composeUp runs the services in boxes, with the given program as MinIO.
func composeUp(t *testing.T, minio string, secure bool) {
	deployTool(t, "docker-compose")
	kit.Tool(t, "curl")
	image := imageBuilt(t)
	if !kit.Isolated(t) {
		return
	}
	clone, manual := composeClone(t), readComposeManual(t)
	dir, recipe := filepath.Join(clone, "terraform/container"), manual.plain
	if secure {
		recipe = manual.secured
	}
	// The last step of the secured recipe needs the brokers, so it runs below.
	recipe, whoami, _ := strings.Cut(recipe, "\nstrandline whoami")
	services := composePlan(t, clone, image.Root+image.Entrypoint[0], recipe)
	services["table"] = composePlan(t, clone, "true", manual.table)["table"]
	network, volumes := newBoxNetwork(t, "test"), map[string]bool{}
	create := func(name string, image imageConfig) *box {
		s, b := services[name], network.add(image)
		network.names.Store(name+".", b.address)
		for key, value := range s.Environment {
			if value != "" { // Compose leaves out a variable without a value
				b.Env = append(b.Env, key+"="+value)
			}
		}
		for _, p := range s.Ports {
			require.Equal(t, "127.0.0.1", p.HostIP, "nothing is open to other machines")
			composePublish(t, p.HostIP+":"+p.Published, fmt.Sprintf("%s:%d", b.address, p.Target))
		}
		if s.Command != nil {
			b.Cmd = s.Command
		}
		require.True(t, len(s.Volumes) > 0 || name == "table", "%s keeps data", name)
		for _, v := range s.Volumes {
			if v.Type == "bind" {
				boxShell(t, "", `umask 022; mkdir -p "${2%/*}"; cp -a "$1" "$2"`, v.Source, b.Root+v.Target)
				continue
			}
			require.Equal(t, image.Volume, v.Target)
			require.NotContains(t, volumes, v.Source)
			volumes[v.Source] = true
		}
		return b
	}

	s := services["minio"]
	store := create("minio", imageConfig{
		WorkDir:    t.TempDir(),
		Volume:     s.WorkingDir,
		Entrypoint: s.Entrypoint,
		Health:     s.Healthcheck.Test[1:],
		Env:        []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(minio) + ":" + os.Getenv("PATH")},
	})
	store.awaitHealth(store.serve())
	require.NotContains(t, strings.ToLower(boxShell(t, "",
		`curl -si --noproxy '*' -X OPTIONS -H 'Origin: http://page.example' -H 'Access-Control-Request-Method: GET' "$1"`,
		store.address+":9000/strandline/")), "access-control-allow-origin")
	delete(services, "minio")
	brokers := map[*box]*boxProcess{}
	for name, s := range services {
		if name == "table" {
			continue
		}
		require.Equal(t, []string{clone, "terraform/container/Dockerfile"},
			[]string{s.Build.Context, s.Build.Dockerfile})
		b := create(name, image)
		brokers[b] = b.serve()
	}
	for b, server := range brokers {
		b.awaitHealth(server)
	}

	writer := create("table", image)
	writer.serve()
	for b := range brokers {
		b.cli("", "topic create homes --if-not-exists")
		b.cli(b.address+"=Oslo\n", "produce homes --key-separator =")
	}
	kit.Eventually(t, boxTimeout, "the table has the records", func() bool {
		out, _ := writer.run("", image.Entrypoint[0], "table", "status", "homes",
			"--warehouse", "s3://strandline/tables", "-o", "json")
		return kit.HasJSONField(out, "rows", "3") && strings.Contains(out, `"latest"`)
	})

	client := network.add(image)
	if secure {
		for b, server := range brokers {
			b.cli("", "cluster status --check")
			require.NotRegexp(t, "level=ERROR|has no effect", server.output())
		}
		client.requireLogin(dir+"/security", "broker2:19092")
		require.Contains(t,
			boxShell(t, dir, `"$1" whoami`+whoami, image.Root+image.Entrypoint[0]), "User:admin")
		return
	}
	client.Env = append(client.Env, "STRANDLINE_BOOTSTRAP=broker2:19092")
	client.cli("", "cluster status --check")
	client.fillTier()
	// The host knows none of the network's names. Each broker leads one partition.
	require.Equal(t, "3000", boxShell(t, "", `
		"$1" topic create both --partitions 3 -b localhost:9092 >/dev/null
		for p in 0 1 2; do echo $p | "$1" produce both --partition $p -b localhost:$((9092 + 2 * p)) 2>/dev/null; done
		"$1" consume tiered --exit-at-end -b localhost:9092 2>/dev/null | wc -l`, image.Root+image.Entrypoint[0]))
	for b := range brokers {
		require.Subset(t, strings.Split(b.cli("", "consume both --exit-at-end"), "\n"), []string{"0", "1", "2"})
	}
	for _, server := range brokers {
		require.NotRegexp(t, "level=ERROR|has no effect", server.output())
	}
}

func TestDevelopmentCompose(t *testing.T) {
	compose := deployTool(t, "docker-compose")
	kit.Tool(t, "curl")
	image, inside := imageIsolated(t)
	if !inside {
		return
	}
	var file struct{ Services map[string]composeService }
	recipe := kit.Recipe(t, repoPath(t, "docs/development.md"), "Compose", "yaml")
	text := boxShell(t, t.TempDir(), `echo "$2" >compose.yaml; "$1" -p dev config --format json`, compose, recipe)
	require.NoError(t, json.Unmarshal([]byte(text), &file), text)
	s := file.Services["kafka"]
	require.Equal(t, image.Volume, s.Volumes[0].Target)
	network := newBoxNetwork(t, "test")
	broker := network.add(image)
	network.names.Store("kafka.", broker.address)
	broker.Cmd = s.Command
	for key, value := range s.Environment {
		broker.Env = append(broker.Env, key+"="+value)
	}
	for _, p := range s.Ports {
		require.Equal(t, "127.0.0.1", p.HostIP, "nothing is open to other machines")
		composePublish(t, p.HostIP+":"+p.Published, fmt.Sprintf("%s:%d", broker.address, p.Target))
	}
	server := broker.serve()
	broker.awaitHealth(server)
	require.Contains(t, boxShell(t, "", `echo hello | "$1" produce greetings
		curl -fsS --noproxy localhost localhost:8081/subjects localhost:9644/console/topics`,
		image.Root+image.Entrypoint[0]), "greetings")
	server.stop()
	server = broker.serve()
	broker.awaitHealth(server)
	require.Equal(t, "hello\n", network.add(image).cli("", "consume greetings --exit-at-end -b kafka:19092"))
	server.stop()

	t.Log("without a variable, and with the folder of a file for Kafka")
	for _, env := range [][]string{nil, {"KAFKA_LOG_DIRS=/var/lib/kafka/data"}} {
		plain := network.add(image)
		plain.openTmp(image)
		plain.Cmd = []string{"server", "--dev"}
		plain.Env = append(plain.Env, env...)
		server = plain.serve()
		plain.awaitHealth(server)
		boxShell(t, "", `curl -fsS --noproxy "$1" "$1:9644/console/topics"`, plain.address)
		server.stop()
	}
}

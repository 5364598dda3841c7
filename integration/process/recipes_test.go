package process

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"strandline/integration/kit"
)

const developmentPage = "../../docs/development.md"

// workshop is a folder in which a recipe runs, with the binary in its PATH.
type workshop struct {
	t        *testing.T
	dir, tmp string
	env      []string
	groups   []int // of the processes that run has started
}

func newWorkshop(t *testing.T) *workshop {
	t.Parallel()
	w := &workshop{t: t, dir: t.TempDir(), tmp: t.TempDir()}
	bin := t.TempDir()
	for _, name := range []string{"strandline", "strandline_linux_amd64"} {
		require.NoError(t, os.Symlink(kit.Binary(t), filepath.Join(bin, name)))
	}
	w.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "TMPDIR="+w.tmp, "RELEASE=file://"+bin)
	return w
}

// stopBrokers stops the brokers that a recipe has left in the background.
func (w *workshop) stopBrokers() {
	for _, group := range w.groups {
		_ = syscall.Kill(-group, syscall.SIGTERM)
	}
	kit.Eventually(w.t, time.Minute, "the brokers have stopped", func() bool { return len(w.brokerFolders()) == 0 })
}

// onFreePorts moves a broker off the default ports, and returns its address.
func (w *workshop) onFreePorts() string {
	broker, admin := kit.FreeAddr(w.t), "http://"+kit.FreeAddr(w.t)
	w.env = append(w.env, "STRANDLINE_LISTENERS=PLAINTEXT://"+broker, "STRANDLINE_BOOTSTRAP="+broker,
		"STRANDLINE_ADMIN_LISTENERS="+admin, "STRANDLINE_ADMIN="+admin,
		"STRANDLINE_SCHEMA_REGISTRY_LISTENERS=http://127.0.0.1:0")
	return broker
}

func (w *workshop) write(name, text string) string {
	name = filepath.Join(w.dir, name)
	require.NoError(w.t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// run returns the output of a command that must succeed.
func (w *workshop) run(name string, args ...string) string {
	w.t.Helper()
	log, err := os.CreateTemp(w.dir, "output")
	require.NoError(w.t, err)
	defer log.Close()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = w.dir, w.env
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(w.t, kit.StartChild(cmd))
	w.groups = append(w.groups, cmd.Process.Pid)
	err = cmd.Wait()
	out, readErr := os.ReadFile(log.Name())
	require.NoError(w.t, cmp.Or(err, readErr), "%s", out)
	return string(out)
}

func (w *workshop) brokerFolders() []string {
	folders, _ := filepath.Glob(filepath.Join(w.tmp, "strandline-dev-*"))
	return folders
}

func TestGoRecipeInAnotherModule(t *testing.T) {
	w := newWorkshop(t)
	clone, err := filepath.Abs("../..")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(clone, filepath.Join(w.dir, "../strandline")))
	// With these and the GOFLAGS of make, the libraries are compiled as for testrun -race.
	w.env = append(w.env, "CGO_ENABLED=1", "GOWORK=off")
	w.write("shop_test.go", kit.Recipe(t, developmentPage, "In a Go test", "go"))
	w.run("go", "mod", "init", "example.com/shop")
	steps := strings.TrimSpace(kit.Recipe(t, developmentPage, "In a Go test", "sh"))
	require.Contains(t, w.run("bash", "-ec", steps+" -v -vet=off -ldflags=-w"), "--- PASS: TestOrders")
}

func TestPythonFixture(t *testing.T) {
	python := kit.DebianPythonKafka(t)
	w := newWorkshop(t)
	require.Contains(t, w.run(python, "-c", kit.Recipe(t, developmentPage, "Fixtures", "python")+`
from kafka import KafkaProducer
with kafka() as first, kafka() as second:
    for bootstrap in first, second:
        producer = KafkaProducer(bootstrap_servers=bootstrap, api_version=(2, 5, 0))
        print("offset", producer.send("t", b"x").get(60).offset)
        producer.close()
`), "offset 0\noffset 0\n")
	require.Empty(t, w.brokerFolders())
}

func TestJavaFixture(t *testing.T) {
	w := newWorkshop(t)
	source := w.write("UsesFixture.java",
		"import org.apache.kafka.clients.producer.*;\n"+kit.Recipe(t, developmentPage, "Fixtures", "java")+`
public class UsesFixture {
    static final DevKafka kafka = new DevKafka();

    public static void main(String[] args) throws Exception {
        var text = new org.apache.kafka.common.serialization.StringSerializer();
        try (kafka;
             var producer = new KafkaProducer<>(java.util.Map.<String, Object>of("bootstrap.servers", kafka.bootstrap), text, text)) {
            System.out.println("offset " + producer.send(new ProducerRecord<>("t", "x")).get().offset());
        }
    }
}`)
	require.Contains(t, w.run(kit.Tool(t, "java"), kit.JavaClass(t, source)...), "offset 0\n")
	require.Empty(t, w.brokerFolders())
}

func TestCIJobRecipe(t *testing.T) {
	kit.Tool(t, "curl")
	w := newWorkshop(t)
	defer w.stopBrokers()
	w.onFreePorts()
	w.env = append(w.env, "RUNNER_TEMP="+t.TempDir())
	w.write("Makefile", "test:\n\t@strandline topic list --long\n")
	var workflow struct {
		Jobs map[string]struct{ Steps []struct{ Run string } }
	}
	require.NoError(t, yaml.Unmarshal([]byte(kit.Recipe(t, developmentPage, "A CI job", "yaml")), &workflow))
	out := ""
	for _, step := range workflow.Jobs["test"].Steps {
		if step.Run != "" {
			out = w.run("bash", "-e", "-c", step.Run)
		}
	}
	require.Regexp(t, `orders +3 `, out)
}

// `make run` must open the data of earlier releases, and show the backup as the manual's examples do.
func TestMakeRunKeepsItsFoldersAndSettings(t *testing.T) {
	t.Parallel()
	line, err := exec.Command(kit.Tool(t, "make"), "-C", "../..", "--no-print-directory", "-s", "-n",
		"-o", "build", "-o", "check-store", "run", "BIN=strandline").Output()
	require.NoError(t, err)
	cmd := exec.Command("sh", "-c", strings.TrimSpace(string(line))+" --check-config")
	cmd.Dir = t.TempDir()
	require.NoError(t, os.Symlink(kit.Binary(t), filepath.Join(cmd.Dir, "strandline")))
	settings, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", settings)
	for key, value := range map[string]string{
		"log.dirs":                            "data/logs",
		"metadata.log.dir":                    "data/metadata",
		"remote.cache.dir":                    "data/cache",
		"remote.store.url":                    "file://.*/data/tier",
		"log.remote.storage.compacted.enable": "true",
		"log.remote.copy.max.lag.ms":          "3600000",
		"disk.reserved.bytes":                 "268435456",
		"remote.recovery.window.ms":           "86400000",
		"group.initial.rebalance.delay.ms":    "0",
		"schema.registry.listeners":           "http://localhost:8081",
	} {
		require.Regexp(t, "(?m)^"+key+" += "+value+" ", string(settings))
	}
}

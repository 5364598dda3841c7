package server

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/server/serve"
)

// allAddressesEnv is the variable by which the image makes --dev reachable from outside its container.
const allAddressesEnv = "STRANDLINE_DEV_ALL_ADDRESSES"

func inImage() bool { return os.Getenv(allAddressesEnv) == "true" }

// containerDataDir returns the folder for the data of a container that was set up for an image of Kafka, or "".
func containerDataDir(src configfile.Sources) string {
	if !inImage() {
		return ""
	}
	const mayWrite = 2 // W_OK of access(2)
	writable := syscall.Access(configfile.KafkaImageDir, mayWrite) == nil
	mounts, _ := os.ReadFile("/proc/self/mounts") // without /proc, no volume is known
	return src.ContainerDataDir(string(mounts), writable)
}

// devLayer returns the layer of --dev for a --data-dir. For "" it names a temporary folder, and does not make it.
func devLayer(dataDir string) (*configfile.Dev, error) {
	dev := &configfile.Dev{Dir: dataDir, Temporary: dataDir == "", AllAddresses: inImage()}
	if inImage() {
		dev.HostName, _ = os.Hostname() // without a name, localhost is advertised
	}
	if dev.Temporary {
		dev.Dir = filepath.Join(os.TempDir(), "strandline-dev-"+strings.ToLower(rand.Text()[:12]))
	}
	if strings.Contains(dev.Dir, ",") {
		return nil, usage.Errorf("the folder %s has a comma, which log.dirs cannot hold; name another with --data-dir",
			output.ShellQuote(dev.Dir))
	}
	dev.AbsDir = dev.Dir
	if !filepath.IsAbs(dev.Dir) {
		// Unlike os.Getwd, this ignores $PWD. The store's address then does not depend on the links that led here.
		workDir, err := syscall.Getwd()
		if err != nil {
			return nil, usage.Errorf("the working directory has no name (%w); give --data-dir an absolute path", err)
		}
		dev.AbsDir = filepath.Join(workDir, dev.Dir)
	}
	return dev, nil
}

// temporaryData is the folder that this process has made for --dev. It is global, because a second signal ends the
// process without returning from the command.
var temporaryData struct {
	sync.Mutex
	dir string
}

// makeTemporaryData makes the folder that RemoveTemporaryData removes. It fails if the name is taken.
func makeTemporaryData(dir string) error {
	// Ctrl-C also ends the reader of a pipe. The next log line would then end this process before it has removed the
	// folder.
	signal.Ignore(syscall.SIGPIPE)
	temporaryData.Lock()
	defer temporaryData.Unlock()
	if err := os.Mkdir(dir, 0o700); err != nil {
		return &serve.ExitError{
			Code: serve.ExitDirectory,
			Err:  fmt.Errorf("--dev needs a temporary folder (TMPDIR or --data-dir names another place): %w", err),
		}
	}
	temporaryData.dir = dir
	return nil
}

// removalAttempts bounds the removals of a folder in which a broker that was not stopped in order still makes files.
const removalAttempts = 10

// RemoveTemporaryData removes the temporary folder of --dev, if this process has made one. It may be called
// concurrently.
func RemoveTemporaryData() {
	temporaryData.Lock()
	defer temporaryData.Unlock()
	if temporaryData.dir == "" {
		return
	}
	var err error
	for range removalAttempts {
		if err = os.RemoveAll(temporaryData.dir); err == nil {
			return
		}
	}
	fmt.Fprintln(output.Stderr, "strandline: warning: the temporary data stays:", err)
}

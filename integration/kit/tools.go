package kit

import (
	"bufio"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// sharable are the classes that run in one virtual machine, one after the
// other: they leave nothing behind. The others get one of their own.
var sharable = []string{
	"org.apache.kafka.tools.BrokerApiVersionsCommand", "org.apache.kafka.tools.ClusterTool",
	"org.apache.kafka.tools.ConfigCommand",
	"org.apache.kafka.tools.DeleteRecordsCommand", "org.apache.kafka.tools.DumpLogSegments",
	"org.apache.kafka.tools.FeatureCommand",
	"org.apache.kafka.tools.GetOffsetShell", "org.apache.kafka.tools.LogDirsCommand",
	"org.apache.kafka.tools.MetadataQuorumCommand",
	"org.apache.kafka.tools.TopicCommand", "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"org.apache.kafka.tools.GroupsCommand", "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"org.apache.kafka.tools.ProducerPerformance",
	"kafka.tools.StorageTool", "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
	"org.apache.kafka.tools.LeaderElectionCommand",
	"org.apache.kafka.tools.TransactionsCommand",
}

//go:embed testdata/Tools.java
var toolsSource []byte

// toolbox is the one virtual machine of a test process.
var toolbox struct {
	sync.Mutex
	started bool
	err     error
	in      io.WriteCloser
	out     *bufio.Scanner
}

// shared runs a class in the toolbox, which writes its output to files. ok
// is false where the class needs a virtual machine of its own.
func shared(t testing.TB, java, libs, class string, args []string) (stdout, stderr string, code int, ok bool) {
	if !slices.Contains(sharable, class) {
		return "", "", 0, false
	}
	toolbox.Lock()
	defer toolbox.Unlock()
	if !toolbox.started {
		toolbox.started = true
		toolbox.err = openToolbox(java, libs, javaFlags(t, kafkaArchive))
	}
	if toolbox.err != nil {
		return "", "", 0, false
	}
	dir := t.TempDir()
	var line strings.Builder
	for _, word := range append([]string{dir, class}, args...) {
		line.WriteString("." + base64.StdEncoding.EncodeToString([]byte(word)) + " ")
	}
	if _, toolbox.err = fmt.Fprintln(toolbox.in, strings.TrimSpace(line.String())); toolbox.err != nil {
		return "", "", 0, false
	}
	if !toolbox.out.Scan() {
		toolbox.err = io.ErrUnexpectedEOF
		return "", "the virtual machine of the tools has ended", -1, true
	}
	code, err := strconv.Atoi(toolbox.out.Text())
	out, err1 := os.ReadFile(filepath.Join(dir, "stdout"))
	errOut, err2 := os.ReadFile(filepath.Join(dir, "stderr"))
	if err := errors.Join(err, err1, err2); err != nil {
		return "", "reading the answer of the tools' virtual machine: " + err.Error(), -1, true
	}
	return string(out), string(errOut), code, true
}

// openToolbox compiles and starts the runner; it ends when its input does, with
// this process.
func openToolbox(java, libs string, flags []string) error {
	if _, err := exec.LookPath("javac"); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "strandline-tools-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	source, log := filepath.Join(dir, "Tools.java"), filepath.Join(dir, "log4j2.yaml")
	if err := os.WriteFile(source, toolsSource, 0o600); err != nil {
		return err
	}
	// Log output goes to the running tool's standard error.
	text := "Configuration:\n  Appenders: {Console: {name: ERR, target: SYSTEM_ERR, follow: true, PatternLayout: {pattern: \"%m%n\"}}}\n  Loggers: {Root: {level: warn, AppenderRef: {ref: ERR}}}\n"
	if err := os.WriteFile(log, []byte(text), 0o600); err != nil {
		return err
	}
	cmd := exec.Command(java, append(flags, "-Dlog4j2.configurationFile="+log, "-cp", libs+"/*", source)...)
	cmd.Stderr = os.Stderr
	if toolbox.in, err = cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := StartChild(cmd); err != nil {
		return err
	}
	toolbox.out = bufio.NewScanner(out)
	// The first line says that it has read its files.
	if !toolbox.out.Scan() {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// KafkaTool runs one of Apache Kafka's command-line classes, e.g.
// "org.apache.kafka.tools.TopicCommand".
func KafkaTool(t testing.TB, stdin, class string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	libs := kafkaLibs(t)
	java := Tool(t, "java")
	args = patient(class, args)
	if stdin == "" {
		if out, errOut, code, ok := shared(t, java, libs, class, args); ok {
			return out, errOut, code
		}
	}
	return run(stdin, java, slices.Concat(javaFlags(t, kafkaArchive), KafkaClassPath(t), []string{class}, args)...)
}

// patient raises the timeout of kafka-consumer-groups. On a busy machine, loading
// its classes takes longer than the default of five seconds.
func patient(class string, args []string) []string {
	if !strings.HasSuffix(class, ".ConsumerGroupCommand") || slices.Contains(args, "--timeout") {
		return args
	}
	return slices.Concat(args, []string{"--timeout", "60000"})
}

// OldKafkaTool runs one of the command-line classes of Apache Kafka 2.8, e.g.
// "kafka.admin.ConsumerGroupCommand".
func OldKafkaTool(t testing.TB, class string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	jars := installed(t, "kafka-2", "")
	return run("", Tool(t, "java"), slices.Concat(javaFlags(t, oldKafkaArchive),
		[]string{"-cp", filepath.Join(jars, "*"), class}, patient(class, args))...)
}

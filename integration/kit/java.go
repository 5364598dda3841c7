package kit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The archives of integration/class-archives.sh. Each serves the class paths that
// begin with its jars.
const (
	kafkaArchive    = "kafka.jsa"
	clientsArchive  = "clients.jsa"
	oldKafkaArchive = "kafka-2.jsa"
	noArchive       = ""
)

// javaFlags make a short-lived virtual machine cheap to start. Java ignores an
// archive that does not fit, and the flags keep that out of its output.
func javaFlags(t testing.TB, archive string) []string {
	t.Helper()
	flags := []string{
		"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-Djava.io.tmpdir=" + javaFolder(t),
	}
	path := filepath.Join(toolFolder("class-archives"), archive)
	if _, err := os.Stat(path); err == nil && archive != noArchive {
		flags = append(flags, "-XX:SharedArchiveFile="+path, "-Xlog:disable")
	}
	return flags
}

// javaTemp holds compiled classes, and the native libraries that a killed virtual
// machine leaves behind.
var javaTemp struct {
	sync.Once
	dir string
	err error
}

func javaFolder(t testing.TB) string {
	t.Helper()
	javaTemp.Do(func() { javaTemp.dir, javaTemp.err = os.MkdirTemp("", "strandline-java-") })
	if javaTemp.err != nil {
		t.Fatal(javaTemp.err)
	}
	return javaTemp.dir
}

// compiled has the class folders of the sources that were compiled.
var compiled struct {
	sync.Mutex
	dirs map[string]string
}

// clientJars are those of Apache Kafka's clients, without any that logs: a log
// costs more than all else at the start of a small program.
var clientJars = []string{
	"kafka-clients-*.jar", "slf4j-api-*.jar", "snappy-java-*.jar", "lz4-java-*.jar", "zstd-jni-*.jar",
}

// JavaClass compiles a source file against Apache Kafka's clients, once a test
// process, and returns the arguments with which java runs the class of its name;
// the program's own come after them. jars are files that it needs besides.
func JavaClass(t testing.TB, source string, jars ...string) []string {
	t.Helper()
	libs := kafkaLibs(t)
	var path []string
	for _, pattern := range clientJars {
		found, err := filepath.Glob(filepath.Join(libs, pattern))
		if err != nil {
			t.Fatal(err)
		}
		path = append(path, found...)
	}
	path = append(path, jars...)
	compiled.Lock()
	defer compiled.Unlock()
	dir, ok := compiled.dirs[source]
	if !ok {
		dir = compile(t, source, path)
	}
	class := strings.TrimSuffix(filepath.Base(source), ".java")
	return append(javaFlags(t, clientsArchive), "-cp", strings.Join(append(path, dir), ":"), class)
}

func compile(t testing.TB, source string, path []string) string {
	t.Helper()
	dir, err := os.MkdirTemp(javaFolder(t), "classes-")
	if err != nil {
		t.Fatal(err)
	}
	if compiled.dirs == nil {
		compiled.dirs = map[string]string{}
	}
	compiled.dirs[source] = dir
	Tool(t, "javac") // a runtime alone has no compiler
	// Started through java, the compiler has the class path that the archive asks for.
	args := append(javaFlags(t, clientsArchive), "-cp", strings.Join(path, ":"), "com.sun.tools.javac.Main", "-proc:none",
		"-d", dir, source)
	if out, err := exec.Command(Tool(t, "java"), args...).CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return dir
}

// removeJavaFolder deletes what the virtual machines of this process wrote.
func removeJavaFolder() {
	if javaTemp.dir != "" {
		_ = os.RemoveAll(javaTemp.dir)
	}
}

// KafkaClassPath returns the arguments with which java finds Apache Kafka's tools, and logs
// only their warnings.
func KafkaClassPath(t testing.TB) []string {
	t.Helper()
	libs := kafkaLibs(t)
	return []string{"-Dlog4j2.configurationFile=" + filepath.Join(libs, "log4j2.yaml"), "-cp", libs + "/*"}
}

// KafkaStreams has the jars of Kafka Streams and of its store, which JavaClass
// takes besides those of the clients.
func KafkaStreams(t testing.TB) []string {
	t.Helper()
	return jarsOf(t, "kafka-streams")
}

// AvroJars returns Avro's Java library, for JavaClass.
func AvroJars(t testing.TB) []string {
	t.Helper()
	return jarsOf(t, "avro")
}

// MSKIAMJars returns AWS's library aws-msk-iam-auth, for JavaClass.
func MSKIAMJars(t testing.TB) []string {
	t.Helper()
	if _, err := os.Stat(filepath.Join(toolFolder("msk-iam"), ".complete")); err != nil {
		MissingFrom(t, "aws-msk-iam-auth", "nightly-tests")
	}
	return jarsOf(t, "msk-iam")
}

func jarsOf(t testing.TB, tool string) []string {
	t.Helper()
	jars, err := filepath.Glob(filepath.Join(installed(t, tool, ""), "*.jar"))
	if err != nil {
		t.Fatal(err)
	}
	return jars
}

// KafkaConnect returns the arguments with which java runs a distributed Connect worker
// that has the file connectors. The name of its properties file comes after them.
func KafkaConnect(t testing.TB) []string {
	t.Helper()
	path := filepath.Join(installed(t, "kafka-connect", ""), "*")
	return append(javaFlags(t, noArchive), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path,
		"org.apache.kafka.connect.cli.ConnectDistributed")
}

// Debezium returns the arguments with which java runs a standalone Connect worker that has Debezium's connector for
// PostgreSQL. The names of the worker's and the connector's properties files come after them.
func Debezium(t testing.TB) []string {
	t.Helper()
	path := filepath.Join(installed(t, "kafka-connect", ""), "*") + ":" +
		filepath.Join(installedBy(t, "debezium", "nightly-table"), "*")
	return append(javaFlags(t, noArchive), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path,
		"org.apache.kafka.connect.cli.ConnectStandalone")
}

// MirrorMaker returns the arguments with which java runs MirrorMaker 2. The name of its
// properties file comes after them. Its consumers log where they begin.
func MirrorMaker(t testing.TB) []string {
	t.Helper()
	path := filepath.Join(installed(t, "kafka-connect", ""), "*")
	return append(javaFlags(t, noArchive), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.consumer.internals.SubscriptionState=info",
		"-cp", path, "org.apache.kafka.connect.mirror.MirrorMaker")
}

// OAuthJars returns the libraries that Java clients need for OAUTHBEARER.
func OAuthJars(t testing.TB) (jars []string) {
	t.Helper()
	for _, pattern := range []string{"jackson-*.jar", "jose4j-*.jar"} {
		found, err := filepath.Glob(filepath.Join(kafkaLibs(t), pattern))
		if err != nil {
			t.Fatal(err)
		}
		jars = append(jars, found...)
	}
	return jars
}

// IcebergREST is the folder with the jars of Apache Iceberg's REST server.
func IcebergREST(t testing.TB) string {
	t.Helper()
	return installed(t, "iceberg-rest", "")
}

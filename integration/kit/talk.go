package kit

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// Talk is a program that exchanges lines of text with a test.
type Talk struct {
	t     testing.TB
	name  string
	in    io.WriteCloser
	lines chan string
}

// JavaProgram starts a source file of Java with Apache Kafka's classes.
func JavaProgram(t testing.TB, source string, args ...string) *Talk {
	t.Helper()
	libs := kafkaLibs(t)
	Tool(t, "javac") // a runtime alone does not run a source file
	flags := append(javaFlags(t, kafkaArchive), "-Dlog4j2.configurationFile="+filepath.Join(libs, "log4j2.yaml"),
		"-cp", libs+"/*", source)
	return startTalk(t, Tool(t, "java"), append(flags, args...)...)
}

// JavaClient is JavaProgram for a source file that needs Kafka's clients only. It
// is compiled once and starts faster.
func JavaClient(t testing.TB, source string, args ...string) *Talk {
	t.Helper()
	return startTalk(t, Tool(t, "java"), append(JavaClass(t, source), args...)...)
}

// JavaStreamsClient is JavaClient for a source file that also needs Kafka Streams.
func JavaStreamsClient(t testing.TB, source string, args ...string) *Talk {
	t.Helper()
	return startTalk(t, Tool(t, "java"), append(JavaClass(t, source, KafkaStreams(t)...), args...)...)
}

// PythonProgram starts a script with the clients of PythonClients.
func PythonProgram(t testing.TB, source string, args ...string) *Talk {
	t.Helper()
	return startTalk(t, PythonClients(t), append([]string{"-u", source}, args...)...)
}

// NodeProgram starts a script with the folder of NodeClients as its first argument.
func NodeProgram(t testing.TB, source string, args ...string) *Talk {
	t.Helper()
	return startTalk(t, Tool(t, "node"), append([]string{source, NodeClients(t)}, args...)...)
}

func startTalk(t testing.TB, program string, args ...string) *Talk {
	t.Helper()
	cmd := exec.Command(program, args...)
	log, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stderr = log
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := StartChild(cmd); err != nil {
		t.Fatal(err)
	}
	p := &Talk{t: t, name: filepath.Base(program), in: in, lines: make(chan string, 1<<16)}
	read := make(chan struct{})
	go func() {
		defer close(read)
		for line := range WholeLines(out) {
			p.lines <- line
		}
		close(p.lines)
	}()
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Process.Kill()
		for range p.lines { // so that the reader ends
		}
		<-read
		_ = cmd.Wait()
		if b, err := os.ReadFile(log.Name()); t.Failed() && err == nil {
			t.Logf("%s %v:\n%s", p.name, args, tail(string(b), 4000))
		}
	})
	return p
}

// Say writes a line.
func (t *Talk) Say(format string, args ...any) {
	t.t.Helper()
	if _, err := fmt.Fprintf(t.in, format+"\n", args...); err != nil {
		t.t.Fatalf("%s: %v", t.name, err)
	}
}

// Lines yields the program's output and is closed when it ends.
func (t *Talk) Lines() <-chan string { return t.lines }

// Hear returns its next line, or fails the test when there is none in time.
func (t *Talk) Hear(limit time.Duration) string {
	t.t.Helper()
	late := time.NewTimer(limit)
	defer late.Stop()
	select {
	case line, ok := <-t.lines:
		if !ok {
			t.t.Fatalf("%s has ended", t.name)
		}
		return line
	case <-late.C:
		t.t.Fatalf("%s says nothing for %s", t.name, limit)
	}
	return ""
}

// End closes the program's input, and waits until its output ends. It drops the remaining lines.
func (t *Talk) End(limit time.Duration) {
	t.t.Helper()
	_ = t.in.Close()
	late := time.NewTimer(limit)
	defer late.Stop()
	for open := true; open; {
		select {
		case _, open = <-t.lines:
		case <-late.C:
			t.t.Fatalf("%s does not end within %s", t.name, limit)
		}
	}
}

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// waitLimit bounds each wait. It allows for a slow link to the store.
const waitLimit = 5 * time.Minute

// brokerSettings shorten the broker's timers, and keep it on the loopback interface.
var brokerSettings = []string{
	"listeners=PLAINTEXT://127.0.0.1:0",
	"admin.listeners=http://127.0.0.1:0",
	"log.initial.task.delay.ms=0",
	"log.retention.check.interval.ms=500",
	"log.cleaner.backoff.ms=500",
	"remote.log.manager.task.interval.ms=500",
	"remote.manifest.interval.ms=1000",
	"remote.object.delete.delay.ms=1000",
	"remote.recovery.window.ms=0",
	fmt.Sprint("remote.store.part.size.bytes=", partBytes),
}

// A broker is a running strandline server.
type broker struct {
	binary  string
	environ []string
	addr    string
	process *os.Process
	exited  chan struct{}
}

// startBroker starts a broker on empty disks, and waits until it is ready. It runs until owner ends.
func startBroker(t, owner *testing.T, binary string, environ []string, storeURL string) *broker {
	b := &broker{binary: binary, environ: environ, exited: make(chan struct{})}
	dir := owner.TempDir()
	readyFile := filepath.Join(dir, "ready.json")
	own := []string{
		"remote.store.url=" + storeURL,
		"log.dirs=" + filepath.Join(dir, "logs"),
		"metadata.log.dir=" + filepath.Join(dir, "metadata"),
		"remote.cache.dir=" + filepath.Join(dir, "cache"),
		"ready.file=" + readyFile,
	}
	args := []string{"server"}
	for _, setting := range slices.Concat(brokerSettings, own) {
		args = append(args, "--set", setting)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	defer func() { _ = log.Close() }()
	server := exec.Command(binary, args...)
	server.Env = environ
	server.Stderr = log
	server.ExtraFiles = []*os.File{os.Stdout} // supervise waits until no process holds this pipe
	require.NoError(t, server.Start())
	b.process = server.Process
	go func() {
		_ = server.Wait()
		close(b.exited)
	}()
	owner.Cleanup(func() {
		b.kill()
		if owner.Failed() {
			owner.Logf("the end of the broker's log:\n%s", lastLines(log.Name(), 40))
		}
	})

	var ready struct{ Listeners []string }
	b.await(t, "the broker is ready", func() bool {
		text, err := os.ReadFile(readyFile)
		return err == nil && json.Unmarshal(text, &ready) == nil
	})
	require.NotEmpty(t, ready.Listeners)
	_, b.addr, _ = strings.Cut(ready.Listeners[0], "://")
	return b
}

// lastLines keeps whole lines, because half of a secret would not be hidden.
func lastLines(file string, count int) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	lines := slices.Collect(strings.Lines(string(text)))
	return strings.Join(lines[max(0, len(lines)-count):], "")
}

func (b *broker) kill() {
	_ = b.process.Kill()
	<-b.exited
}

// await polls until done returns true.
func (b *broker) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	limit := time.After(waitLimit)
	for !done() {
		select {
		case <-b.exited:
			t.Fatalf("the broker has exited before: %s", what)
		case <-limit:
			t.Fatalf("not within %s: %s", waitLimit, what)
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// command runs a strandline command against this broker, and returns its standard output.
func (b *broker) command(t *testing.T, args ...string) []byte {
	t.Helper()
	cmd := exec.Command(b.binary, slices.Concat(args, []string{"-b", b.addr, "--timeout", waitLimit.String()})...)
	cmd.Env = b.environ
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "strandline %s:\n%s%s", strings.Join(args, " "), out, &stderr)
	return out
}

// liveKeys returns the keys of a topic's segments in the store.
func (b *broker) liveKeys(t *testing.T, topic string) (keys []string) {
	t.Helper()
	for line := range bytes.Lines(b.command(t, "tier", "ls", topic, "-o", "json")) {
		var segment struct{ Key, State string }
		require.NoError(t, json.Unmarshal(line, &segment))
		if segment.State == "live" {
			keys = append(keys, segment.Key)
		}
	}
	return keys
}

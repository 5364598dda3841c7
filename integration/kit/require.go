package kit

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// Missing skips a test that needs a tool which is not there, or fails it where
// STRANDLINE_REQUIRE_TOOLS=1 says that every tool must be.
func Missing(t testing.TB, tool string) {
	t.Helper()
	MissingFrom(t, tool, "tools")
}

// MissingFrom is Missing for a tool that another make target installs.
func MissingFrom(t testing.TB, tool, target string) {
	t.Helper()
	if os.Getenv("STRANDLINE_REQUIRE_TOOLS") == "1" {
		t.Fatalf("%s is missing; `make %s` installs it", tool, target)
	}
	t.Skipf("%s is missing; `make %s` installs it", tool, target)
}

// onlyLinux skips a test on other systems. The purpose completes "needs Linux".
func onlyLinux(t testing.TB, purpose string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux " + purpose)
	}
}

// Tool returns the path of a command, or skips.
func Tool(t testing.TB, name string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	if path := filepath.Join(goBin(), name); executable(path) {
		return path
	}
	Missing(t, name)
	return ""
}

func executable(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.Mode()&0o111 != 0 && !st.IsDir()
}

func goBin() string {
	out, err := exec.Command("go", "env", "GOBIN", "GOPATH").Output()
	if err != nil {
		return ""
	}
	lines := strings.SplitN(string(out), "\n", 3)
	if len(lines) > 0 && lines[0] != "" {
		return lines[0]
	}
	if len(lines) > 1 {
		return filepath.Join(lines[1], "bin")
	}
	return ""
}

// Long reports whether the full forms run (make test-long).
func Long() bool { return os.Getenv("STRANDLINE_LONG") == "1" }

// AllCases is Long for a test whose short form leaves out cases, such as other clients or the build of an old release.
// make test-release runs such tests too, and finds them as it finds those of OnlyLong.
func AllCases() bool { return Long() }

// OnlyLong skips a test that has no short form. make test-release finds such tests by this call, which must be in the
// test's own package. CI allows this skip: testrun knows it by the attribute.
func OnlyLong(t testing.TB) {
	t.Helper()
	if !Long() {
		t.Attr("form", "long")
		t.Skip("runs only in the long form: make test-release")
	}
}

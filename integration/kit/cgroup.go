package kit

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"strandline/internal/cgroup"
)

// LimitMemory makes a cgroup with that limit, in which only the server runs from its next start on. The cgroup is below
// the test's own, so every limit of the test still applies. Where it cannot be made, the test skips with the reason.
func (s *Server) LimitMemory(bytes int64) {
	MeasuresMemory(s.t)
	s.t.Helper()
	skip := func(reason any) {
		s.t.Helper()
		s.t.Attr("needs", "cgroup") // no make target can install this, so testrun allows the skip
		s.t.Skipf("cannot make a cgroup with a memory limit: %v", reason)
	}
	own, ok := cgroup.Own(os.DirFS("/"), "memory")
	if !ok {
		skip("no memory controller is mounted")
	}
	// The kubelet of another suite runs as another user, and exits if it cannot read every cgroup.
	dir := filepath.Join("/", own.Dir, "strandline-test-"+rand.Text())
	if err := os.Mkdir(dir, 0o755); err != nil {
		skip(err)
	}
	s.t.Cleanup(func() {
		s.Kill()
		if err := os.Remove(dir); err != nil {
			s.t.Error(err)
		}
	})
	limitFile := filepath.Join(dir, own.MemoryLimitFile())
	if err := os.WriteFile(limitFile, strconv.AppendInt(nil, bytes, 10), 0o644); err != nil {
		skip(err)
	}
	s.wrapper = append(slices.Clip(s.wrapper), "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir)
}

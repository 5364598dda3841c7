package kit

import "slices"

// ForceQuorum runs `strandline cluster force-quorum` with this server's settings. It returns both outputs and the exit
// code.
func (s *Server) ForceQuorum(args ...string) (output string, code int) {
	s.t.Helper()
	stdout, stderr, code := Run(Binary(s.t), slices.Concat([]string{"cluster", "force-quorum"}, s.Args()[1:], args)...)
	return stdout + stderr, code
}

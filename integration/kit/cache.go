package kit

import "time"

// ReadIntoCacheFiles repeats a read of remote records until the server has written cache files
// for it. A single read leaves the records only in memory, and only for seconds.
func (s *Server) ReadIntoCacheFiles(read func()) {
	s.t.Helper()
	const apart = 2100 * time.Millisecond // closer reads count as one
	read()
	Eventually(s.t, time.Minute, "the cache writes what is read again", func() bool {
		Pause(apart)
		read()
		return s.Metric("strandline_cache_written_bytes_total") > 0
	})
}

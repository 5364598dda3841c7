package sweep

import "time"

func (c *Config) recoveryWindow() time.Duration { return c.Image().RecoveryWindow(c.RecoveryWindow) }

// followRecoveryWindow makes every partition due if the window has changed, because their timers depend on it.
func (s *Sweeper) followRecoveryWindow() {
	window := s.cfg.recoveryWindow()
	if window == s.roundWindow {
		return
	}
	s.roundWindow = window
	clear(s.scans)
	for tp := range s.cfg.Catalog.Partitions() {
		s.toSweep.Add(tp)
	}
}

// windowGrew reports whether what this round has chosen to delete may be protected again. The next round then decides
// anew. Call it after catching up with the controller.
func (s *Sweeper) windowGrew() bool { return s.cfg.recoveryWindow() > s.roundWindow }

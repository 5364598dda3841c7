package rules

import "strandline/internal/hold"

// State is what the check knows so far. The zero value is a pending check. Only its methods change it.
type State struct {
	// Responded is set once the store has shown Claim.
	Responded bool
	Claim     Claim
	// Unmounted is set while the store's directory seems not to be mounted.
	Unmounted *hold.Hold
	// Returned is set once a store that was Unmounted has responded.
	Returned bool
	// Failed is set once an attempt has failed.
	Failed bool
	// LateFailure is the last error after the store has responded. The probes of the store do not meet it.
	LateFailure error
	// Answered is set once Finding is final.
	Answered bool
	Finding  Finding
	// Settled is set once the answer has been carried out.
	Settled bool
	// Waived is set if an operator has said that the disks were not restored.
	Waived bool
}

// Respond notes the claim that the store has shown. A store that responds is mounted.
func (s *State) Respond(c Claim) {
	s.Responded = true
	s.Claim = c
	s.Returned = s.Returned || s.Unmounted != nil
	s.Unmounted = nil
}

// FindUnmounted notes that the store's directory is empty although it should have objects.
func (s *State) FindUnmounted(h *hold.Hold) {
	if s.Unmounted == nil && !s.Responded {
		s.Unmounted = h
	}
}

// Fail notes an attempt without an answer.
func (s *State) Fail(err error) {
	s.Failed = true
	if s.Responded {
		s.LateFailure = err
	}
}

// Answer notes the result of Conclude. An unmounted store stays so until it responds.
func (s *State) Answer(f Finding) {
	s.Answered = true
	s.Finding = f
}

// Settle notes that the answer has been carried out. After a restore, the metadata must already hold the topics.
func (s *State) Settle() { s.Settled = s.Answered }

// Waive takes an operator's word that the disks were not restored, unless the check has its own answer.
func (s *State) Waive() {
	if !s.Answered {
		s.Waived = true
	}
}

// RestoreIsUnmarked reports whether the check has found a restore that the metadata does not show yet.
func (s State) RestoreIsUnmarked() bool { return s.Finding.Restored() && !s.Settled }

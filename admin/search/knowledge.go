package search

// Knowledge is what a Search has learned from the records so far. It only grows: a record that adds nothing to it would
// add nothing later either. So copies of a search can go through records at once, and leave to the original only the
// records that teach them something. The original then ends as if it had seen all of them.
type Knowledge struct {
	found   bool
	gravity gravity
	fits    []fit // of each term that has a condition
}

// Knowledge returns what s has learned. Goroutines may share the result.
func (s *Search) Knowledge() Knowledge {
	k := Knowledge{found: s.found, gravity: s.gravity}
	for _, t := range s.terms {
		if t.condition != nil {
			k.fits = append(k.fits, t.condition.fit)
		}
	}
	return k
}

// Assume replaces what s has learned by the knowledge of a search for the same texts. After that, only Matches and
// KnowsOnly may be used.
func (s *Search) Assume(k Knowledge) {
	s.found, s.gravity = k.found, k.gravity
	for i, f := range k.fits {
		s.terms[i].condition.fit = f
	}
}

// KnowsOnly reports whether s has learned nothing since it assumed k.
func (s *Search) KnowsOnly(k Knowledge) bool {
	for i, f := range k.fits {
		if s.terms[i].condition.fit != f {
			return false
		}
	}
	return s.found == k.found && s.gravity == k.gravity
}

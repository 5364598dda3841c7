package registry

import (
	"errors"
	"reflect"
	"slices"
)

// ErrStale means that the state has changed in a way that needs a new Review.
var ErrStale = errors.New("the subject has changed while its new schema was checked")

// review is what parsing and comparing have found out about a registration.
type review struct {
	basis    basis
	schema   Schema
	known    Version // the version that has this schema already; its Number is 0 if none does
	problems []string
}

// basis is all that a review reads from the state, since an id keeps its meaning (R2).
type basis struct {
	settings Settings
	live     []Version
	offered  Schema // with its references resolved
}

func (s *State) basisOf(c Change) (basis, error) {
	settings := s.Effective(c.Subject)
	offered, err := s.resolve(c.Schema, settings.Mode == Import)
	return basis{settings, copies(s.subjects[c.Subject], false), offered}, err
}

// Review does all the parsing and comparing that a change needs. Decide takes
// the result without parsing, also on a later state.
func (s *State) Review(c Change) (Change, error) {
	if err := checkSubject(c.Subject); err != nil || c.Op != Register {
		return c, err
	}
	b, _ := s.basisOf(c) // parseCandidate returns the same error
	imports := b.settings.Mode == Import
	in, err := s.prepare(c.Subject, c.Schema, c.Normalize, imports)
	if err != nil {
		return c, err
	}
	known, found := s.find(in, slices.DeleteFunc(slices.Clone(b.live), func(v Version) bool {
		return c.ID != 0 && v.ID != c.ID || c.Version != 0 && v.Number != c.Version
	}))
	c.review = &review{basis: b, schema: in.Schema, known: known}
	if !found && in.Text != c.Schema.Text { // the stored form can be larger, and must stay readable
		if _, err := s.Parse(in.Schema); err != nil {
			return c, invalid(err)
		}
	}
	if !found && !imports {
		c.review.problems = s.problems(in, b.settings.Level, b.live)
	}
	return c, nil
}

// reviewOf returns the review of a registration, and makes one if it has none.
func (s *State) reviewOf(c Change) (*review, error) {
	if c.review == nil {
		c, err := s.Review(c)
		return c.review, err
	}
	b, err := s.basisOf(c)
	if err == nil && !reflect.DeepEqual(b, c.review.basis) {
		err = ErrStale
	}
	return c.review, err
}

package registry

import (
	"errors"
	"reflect"
	"slices"
)

// ErrStaleReview means that the state has changed in a way that needs a new Review.
var ErrStaleReview = errors.New("the subject has changed while its new schema was checked")

// schemaCheckResult is what parsing and comparing have found out about a registration.
type schemaCheckResult struct {
	basis    schemaCheckInputs
	schema   Schema
	known    Version // the version that has this schema already; its Number is 0 if none does
	problems []string
}

// schemaCheckInputs holds the mutable state that Review depends on. Schemas are left out, since an id's schema never
// changes (R2).
type schemaCheckInputs struct {
	settings Settings
	live     []Version
	offered  Schema // with its references resolved
}

func (s *State) schemaCheckInputsOf(c Change) (schemaCheckInputs, error) {
	settings := s.EffectiveSettings(c.Subject)
	offered, err := s.resolveReferences(c.Schema, settings.Mode == Import)
	return schemaCheckInputs{settings, copyVersions(s.subjects[c.Subject], false), offered}, err
}

// Review does the schema parsing and compatibility checks for a change, and attaches the result to it. Decide can then
// use that result without parsing, even on a later state.
func (s *State) Review(c Change) (Change, error) {
	if err := checkSubject(c.Subject); err != nil || c.Op != Register {
		return c, err
	}
	b, _ := s.schemaCheckInputsOf(c) // parseCandidate returns the same error
	imports := b.settings.Mode == Import
	in, err := s.parseCandidate(c.Subject, c.Schema, c.Normalize, imports)
	if err != nil {
		return c, err
	}
	known, found := s.findVersion(in, slices.DeleteFunc(slices.Clone(b.live), func(v Version) bool {
		return (c.ID != 0 && v.ID != c.ID) || (c.Version != 0 && v.Number != c.Version)
	}))
	c.review = &schemaCheckResult{basis: b, schema: in.Schema, known: known}
	if !found && in.Text != c.Schema.Text { // the stored form can be larger, and must stay readable
		if _, err := s.Parse(in.Schema); err != nil {
			return c, invalidSchemaError(err)
		}
	}
	if !found && !imports {
		c.review.problems = s.incompatibilities(in, b.settings.Level, b.live)
	}
	return c, nil
}

// schemaCheckResultOf returns the result that Review attached to c, or ErrStaleReview. It runs Review if c has no
// result yet.
func (s *State) schemaCheckResultOf(c Change) (*schemaCheckResult, error) {
	if c.review == nil {
		c, err := s.Review(c)
		return c.review, err
	}
	b, err := s.schemaCheckInputsOf(c)
	if err == nil && !reflect.DeepEqual(b, c.review.basis) {
		err = ErrStaleReview
	}
	return c.review, err
}

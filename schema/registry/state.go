package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/schema/format"
)

// Schema is the type, text and references that a schema id stands for.
type Schema struct {
	Type       format.Type `json:"schemaType,omitempty"`
	Text       string      `json:"schema"`
	References []Reference `json:"references,omitempty"`
}

// Reference names a version that a schema imports. The registry fills in ID.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int    `json:"id,omitempty"`
}

type digest [sha256.Size]byte

func (s Schema) digest() digest {
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%s %#v %s", s.Type, append([]Reference{}, s.References...), s.Text)
	return digest(h.Sum(nil))
}

// Version is one version of a subject.
type Version struct {
	Subject string
	Number  int
	ID      int
	Deleted bool // soft-deleted
}

// Settings holds the configuration of a subject or of the whole registry. A zero field inherits its value.
type Settings struct {
	Level     Level `json:"compatibility,omitempty"`
	Normalize *bool `json:"normalize,omitempty"`
	Mode      Mode  `json:"mode,omitempty"`
}

// Record is one entry of the log. FORMAT.md has its kinds.
type Record struct {
	Kind     string   `json:"kind"`
	Subject  string   `json:"subject,omitempty"`
	Version  int      `json:"version,omitempty"`
	ID       int      `json:"id,omitempty"`
	Schema   Schema   `json:"schema,omitzero"`
	Drops    []int    `json:"drops,omitempty"`
	Whole    bool     `json:"whole,omitempty"`
	Settings Settings `json:"settings,omitzero"`
	First    int      `json:"first,omitempty"`
	Limit    int      `json:"limit,omitempty"`
}

const (
	kindVersion  = "version"
	kindDelete   = "delete"
	kindPurge    = "purge"
	kindSettings = "settings"
	kindReserve  = "reserve"
)

// schemaEntry holds an id's schema and the versions that use it. It is kept after all those versions are deleted (R2).
type schemaEntry struct {
	Schema
	versions  []*Version
	referrers []int // the ids that refer to this one
}

// State is the registry after a prefix of its log. It is not safe for concurrent changes.
type State struct {
	subjects map[string][]*Version // each list is sorted by version number, and never empty
	entries  map[int]*schemaEntry
	byDigest map[digest][]int // an import can give one schema several ids
	settings map[string]Settings
	ids      idAllocator
	budget   *format.Budget // bounds one request's parsing; set by WithBudget
	mirror   string         // the mirror that copies schemas, or ""; set by WithMirror
}

// New returns the state of an empty log.
func New() *State {
	return &State{
		subjects: map[string][]*Version{},
		entries:  map[int]*schemaEntry{},
		byDigest: map[digest][]int{},
		settings: map[string]Settings{},
		ids:      idAllocator{next: 1},
	}
}

// Clone returns a copy that may be modified while others read s. After that, s must not be modified or cloned again.
// The copy shares entries, versions and lists with s, so Apply only replaces or appends to them.
func (s *State) Clone() *State {
	return &State{
		subjects: maps.Clone(s.subjects),
		entries:  maps.Clone(s.entries),
		byDigest: maps.Clone(s.byDigest),
		settings: maps.Clone(s.settings),
		ids:      s.ids,
	}
}

// WithBudget returns a shallow copy of s that charges all schema parsing and comparing to budget. If the budget runs
// out, the caller must discard the results.
func (s *State) WithBudget(budget *format.Budget) *State {
	view := *s
	view.budget = budget
	return &view
}

// WithMirror returns a shallow copy of s for the time in which a mirror copies schemas. All subjects are
// then in IMPORT mode, so that no id is given out that the source may use too. "" means no mirror.
func (s *State) WithMirror(name string) *State {
	view := *s
	view.mirror = name
	return &view
}

// mutableEntry returns an id's entry as a copy that is safe to change, since no clone shares it.
func (s *State) mutableEntry(id int) *schemaEntry {
	s.entries[id] = new(*s.entries[id])
	return s.entries[id]
}

// Apply replays the value of the record at an offset. After an error the state is unchanged.
func (s *State) Apply(offset cluster.Offset, value []byte) error {
	var r Record
	if err := json.Unmarshal(value, &r); err != nil {
		return fmt.Errorf("the record at offset %d is no record of the registry: %w", offset, err)
	}
	switch r.Kind {
	case kindVersion:
		s.removeVersions(r.Subject, append(r.Drops, r.Version))
		s.addVersion(r)
	case kindDelete:
		s.markDeleted(r.Subject, r.Drops)
	case kindPurge:
		s.removeVersions(r.Subject, r.Drops)
		if r.Whole {
			delete(s.settings, r.Subject)
		}
	case kindSettings:
		s.settings[r.Subject] = r.Settings
	case kindReserve:
		s.ids.reserve(offset, r)
	default:
		return fmt.Errorf("the record at offset %d has the kind %q of a later release; upgrade this broker", offset, r.Kind)
	}
	return nil
}

func (s *State) addVersion(r Record) {
	if s.entries[r.ID] == nil {
		d := r.Schema.digest()
		s.entries[r.ID], s.byDigest[d] = &schemaEntry{Schema: r.Schema}, append(s.byDigest[d], r.ID)
		for _, ref := range r.Schema.References {
			if s.entries[ref.ID] != nil {
				target := s.mutableEntry(ref.ID)
				target.referrers = append(target.referrers, r.ID)
			}
		}
	}
	v := &Version{Subject: r.Subject, Number: r.Version, ID: r.ID}
	at, _ := s.versionIndex(r.Subject, r.Version)
	s.subjects[r.Subject] = slices.Insert(slices.Clip(s.subjects[r.Subject]), at, v)
	e := s.mutableEntry(r.ID)
	e.versions = append(e.versions, v)
	s.ids.next = max(s.ids.next, r.ID+1)
}

func (s *State) versionIndex(subject string, number int) (int, bool) {
	return slices.BinarySearchFunc(s.subjects[subject], number, func(v *Version, n int) int {
		return cmp.Compare(v.Number, n)
	})
}

func (s *State) markDeleted(subject string, numbers []int) {
	versions := slices.Clone(s.subjects[subject])
	for i, v := range versions {
		if slices.Contains(numbers, v.Number) {
			versions[i], s.subjects[subject] = &Version{v.Subject, v.Number, v.ID, true}, versions
			e := s.mutableEntry(v.ID)
			e.versions = slices.Clone(e.versions)
			e.versions[slices.Index(e.versions, v)] = versions[i]
		}
	}
}

func (s *State) removeVersions(subject string, numbers []int) {
	for _, n := range numbers {
		at, found := s.versionIndex(subject, n)
		if !found {
			continue
		}
		v := s.subjects[subject][at]
		e := s.mutableEntry(v.ID)
		e.versions = slices.DeleteFunc(slices.Clone(e.versions), func(other *Version) bool { return other == v })
		if s.subjects[subject] = slices.Delete(slices.Clone(s.subjects[subject]), at, at+1); len(s.subjects[subject]) == 0 {
			delete(s.subjects, subject)
		}
	}
}

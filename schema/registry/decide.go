package registry

import (
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// subjectNameBytesMax bounds the bytes of a subject's name.
const subjectNameBytesMax = 1024

// Op is a kind of Change.
type Op string

// The kinds of changes. They travel between nodes by these names.
const (
	Register      Op = "register"
	DeleteSubject Op = "delete subject"
	DeleteVersion Op = "delete version"
	SetConfig     Op = "set config"
	ClearConfig   Op = "clear config"
	SetMode       Op = "set mode"
	ClearMode     Op = "clear mode"
)

// Idempotent reports whether the operation is idempotent, and so can be retried when its outcome is unknown.
func (o Op) Idempotent() bool { return o == Register || o == SetConfig || o == SetMode }

// Change is a client's request to modify the registry.
type Change struct {
	Op      Op     `json:"op"`
	Subject string `json:"subject"` // "" for the settings of the registry
	// Version and ID are 0 in a registration that leaves them to the registry.
	Version   int      `json:"version"`
	ID        int      `json:"id"`
	Schema    Schema   `json:"schema"`
	Settings  Settings `json:"settings"`
	Normalize bool     `json:"normalize"`
	Permanent bool     `json:"permanent"`
	Force     bool     `json:"force"`
	// SourceLastID, in a switch to IMPORT mode, is the highest id that the source lists. New schemas get ids far above.
	SourceLastID int `json:"sourceLastId,omitempty"`

	review *schemaCheckResult
}

// Outcome is the answer to a Change.
type Outcome struct {
	ID       int      `json:"id"`
	Versions []int    `json:"versions"` // the versions that were registered or deleted
	Settings Settings `json:"settings"` // as set, or as they were before they were cleared
}

// Decision is the result of Decide: a record to append, if any, and the response to send once the record is committed.
type Decision struct {
	Outcome
	Record *Record
	// Again says that Record only reserves ids. The change must be decided again after it.
	Again bool
}

// Decide applies the rules to a change. Its errors are *Error, ErrStaleReview and ErrReservationNotStored.
func (s *State) Decide(c Change, t IDContext) (Decision, error) {
	if err := checkSubject(c.Subject); err != nil {
		return Decision{}, err
	}
	switch c.Op {
	case Register:
		return s.register(c, t)
	case DeleteSubject:
		return s.deleteSubject(c)
	case DeleteVersion:
		return s.deleteVersion(c)
	case SetConfig:
		return s.setConfig(c)
	case ClearConfig:
		return s.clearConfig(c)
	case SetMode:
		return s.setMode(c, t)
	case ClearMode:
		return s.clearMode(c)
	}
	return Decision{}, Errorf(CodeNotPermitted, "The leader does not know the change %q; upgrade it", c.Op)
}

func checkSubject(name string) error {
	switch {
	case len(name) > subjectNameBytesMax:
		return Errorf(codeInvalidSubject, "The specified subject is not valid: it has more than %d bytes.",
			subjectNameBytesMax)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || name == "." || name == "..":
		return Errorf(codeInvalidSubject, "The specified subject %q is not valid.", name)
	case strings.HasPrefix(name, ":."):
		return Errorf(codeInvalidSubject, "The specified subject '%s' is not valid: this registry has no contexts.", name)
	}
	return nil
}

func (s *State) register(c Change, t IDContext) (Decision, error) {
	in, err := s.schemaCheckResultOf(c)
	if err != nil {
		return Decision{}, err
	}
	// An already registered schema is accepted in every mode, because serializers register theirs at every start.
	if v := in.known; v.Number != 0 {
		return Decision{Outcome: Outcome{ID: v.ID, Versions: []int{v.Number}}}, nil
	}
	imports := in.basis.settings.Mode == Import
	number, err := s.newVersionNumber(c, imports)
	if err != nil {
		return Decision{}, err
	}
	if in.problems != nil {
		return Decision{}, Errorf(codeIncompatible,
			"Schema being registered is incompatible with an earlier schema for subject %q, under the level %s: %s",
			c.Subject, in.basis.settings.Level, strings.Join(in.problems, "; "))
	}
	id, first, err := s.findOrAllocateID(c.ID, in.schema, t)
	if first != nil || err != nil {
		return Decision{Record: first, Again: true}, err
	}
	r := &Record{Kind: kindVersion, Subject: c.Subject, Version: number, ID: id, Schema: in.schema}
	for _, old := range s.VersionsWithID(id, true) {
		// A schema that is registered again replaces its soft-deleted versions.
		if !imports && old.Subject == c.Subject && old.Deleted && s.Referrers(old, true) == nil {
			r.Drops = append(r.Drops, old.Number)
		}
	}
	return Decision{Outcome: Outcome{ID: id, Versions: []int{number}}, Record: r}, nil
}

// newVersionNumber returns the number of a new version, if the subject's mode allows one.
func (s *State) newVersionNumber(c Change, importMode bool) (int, error) {
	all, next := s.subjects[c.Subject], 1
	if len(all) > 0 {
		next = all[len(all)-1].Number + 1
	}
	at, taken := s.versionIndex(c.Subject, c.Version)
	switch err := s.checkWritable(c.Subject); {
	case err != nil:
		return 0, err
	case c.ID != 0 && !importMode:
		return 0, Errorf(CodeNotPermitted, "Subject %s is not in import mode", c.Subject)
	case c.ID == 0 && s.mirror != "":
		return 0, s.mirroredError()
	case c.ID == 0 && importMode:
		return 0, Errorf(CodeNotPermitted, "Subject %s is not in read-write mode", c.Subject)
	case c.Version == 0 && next > math.MaxInt32:
		return 0, Errorf(CodeInvalidVersion, "Subject %s has no version number left", c.Subject)
	case c.Version == 0:
		return next, nil
	case c.Version != next && !importMode:
		return 0, invalidSchemaError("Version is not one more than previous version")
	case taken && all[at].ID != c.ID:
		return 0, Errorf(CodeNotPermitted, "Version %d of subject %s exists, with the id %d",
			c.Version, c.Subject, all[at].ID)
	}
	return c.Version, nil
}

// findOrAllocateID returns a schema's id, or an id reservation to append first. requestedID is 0 except in IMPORT mode.
func (s *State) findOrAllocateID(
	requestedID int, schema Schema, t IDContext,
) (id int, reserveRecord *Record, err error) {
	known := s.byDigest[schema.digest()]
	switch {
	case requestedID == 0 && known != nil:
		return known[0], nil, nil
	case slices.Contains(known, requestedID):
		return requestedID, nil, nil
	case s.entries[requestedID] != nil:
		return 0, nil, Errorf(CodeNotPermitted,
			"Overwrite new schema with id %d is not permitted: that id has another schema", requestedID)
	}
	return s.ids.allocate(requestedID, t)
}

func (s *State) deleteSubject(c Change) (Decision, error) {
	all, err := s.Versions(c.Subject, true)
	live := copyVersions(s.subjects[c.Subject], false)
	switch {
	case err != nil:
		return Decision{}, err
	case c.Permanent && live != nil:
		return Decision{}, Errorf(codeSubjectNotDeleted,
			"Subject '%s' was not deleted first before being permanently deleted", c.Subject)
	case c.Permanent:
		return s.deleteVersions(c, all)
	case live == nil:
		return Decision{}, Errorf(codeSubjectDeleted,
			"Subject '%s' was soft deleted.Set permanent=true to delete permanently", c.Subject)
	}
	return s.deleteVersions(c, live)
}

func (s *State) deleteVersion(c Change) (Decision, error) {
	v, err := s.Version(c.Subject, c.Version, c.Permanent || c.Version != LatestVersion)
	switch {
	case err != nil:
		return Decision{}, err
	case c.Permanent && !v.Deleted:
		return Decision{}, Errorf(codeVersionNotDeleted,
			"Subject '%s' Version %d was not deleted first before being permanently deleted", c.Subject, v.Number)
	case !c.Permanent && v.Deleted:
		return Decision{}, Errorf(codeVersionDeleted,
			"Subject '%s' Version %d was soft deleted.Set permanent=true to delete permanently", c.Subject, v.Number)
	}
	return s.deleteVersions(c, []Version{v})
}

// deleteVersions deletes versions of one subject. It fails if a remaining version references any of them.
func (s *State) deleteVersions(c Change, versions []Version) (Decision, error) {
	r := &Record{Kind: kindDelete, Subject: c.Subject}
	if c.Permanent {
		r.Kind, r.Whole = kindPurge, c.Op == DeleteSubject
	}
	for _, v := range versions {
		for _, by := range s.Referrers(v, c.Permanent) {
			if !slices.Contains(versions, by) {
				return Decision{}, Errorf(codeReferenced,
					"One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=%s,version=%d}.",
					v.Subject, v.Number)
			}
		}
		r.Drops = append(r.Drops, v.Number)
	}
	return Decision{Outcome: Outcome{Versions: r.Drops}, Record: r}, s.checkWritable(c.Subject)
}

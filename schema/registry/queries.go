package registry

import (
	"maps"
	"slices"
)

// LatestVersion stands for a subject's highest version.
const LatestVersion = -1

// Subjects returns the sorted subject names. Subjects with only soft-deleted versions are listed only if includeDeleted
// is set.
func (s *State) Subjects(includeDeleted bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.subjects)), func(name string) bool {
		return !includeDeleted && !slices.ContainsFunc(s.subjects[name], func(v *Version) bool { return !v.Deleted })
	})
}

func copyVersions(versions []*Version, includeDeleted bool) (out []Version) {
	for _, v := range versions {
		if includeDeleted || !v.Deleted {
			out = append(out, *v)
		}
	}
	return out
}

// Versions returns a subject's versions in order, or an error if it has none.
func (s *State) Versions(subject string, includeDeleted bool) ([]Version, error) {
	if out := copyVersions(s.subjects[subject], includeDeleted); out != nil {
		return out, nil
	}
	return nil, subjectNotFoundError(subject)
}

// Version returns a version by its number, or the highest for LatestVersion.
func (s *State) Version(subject string, number int, includeDeleted bool) (Version, error) {
	if at, found := s.versionIndex(subject, number); found && (includeDeleted || !s.subjects[subject][at].Deleted) {
		return *s.subjects[subject][at], nil
	}
	all, err := s.Versions(subject, includeDeleted)
	switch {
	case err != nil:
		return Version{}, err
	case number == LatestVersion:
		return all[len(all)-1], nil
	}
	return Version{}, Errorf(CodeNoVersion, "Version %d not found.", number)
}

// VersionsWithID returns the versions that have an id.
func (s *State) VersionsWithID(id int, includeDeleted bool) []Version {
	if e := s.entries[id]; e != nil {
		return copyVersions(e.versions, includeDeleted)
	}
	return nil
}

// Schema returns the schema with an id, which must come from a Version. The caller may not change it.
func (s *State) Schema(id int) Schema { return s.entries[id].Schema }

// Referrers returns the versions that refer to v.
func (s *State) Referrers(v Version, includeDeleted bool) (out []Version) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(s.entries[v.ID].referrers))) {
		if slices.ContainsFunc(s.entries[id].References, func(r Reference) bool {
			return r.Subject == v.Subject && r.Version == v.Number && r.ID == v.ID
		}) {
			out = append(out, s.VersionsWithID(id, includeDeleted)...)
		}
	}
	return out
}

package registry

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"strandline/schema/format"
)

// reportedProblemsMax bounds the reasons that a refusal gives.
const reportedProblemsMax = 20

// candidateSchema is a schema from a client, parsed and in the form that the registry stores.
type candidateSchema struct {
	Schema
	parsed *format.Schema
	// loose is true if the schema is compared with registered schemas in normalized form, not only by exact text.
	loose bool
}

func invalidSchemaError(cause any) error {
	return Errorf(CodeInvalidSchema, "Invalid schema: %v", cause)
}

// resolveReferences fills in the type of a client's schema, and the versions and ids of its references.
func (s *State) resolveReferences(in Schema, includeDeleted bool) (Schema, error) {
	c := Schema{Type: cmp.Or(in.Type, format.Avro), Text: in.Text, References: slices.Clone(in.References)}
	for i, ref := range c.References {
		v, err := s.Version(ref.Subject, ref.Version, includeDeleted)
		if err != nil {
			return c,
				invalidSchemaError(fmt.Sprintf("the reference %q names version %d of the subject %q, which does not exist",
					ref.Name, ref.Version, ref.Subject))
		}
		c.References[i].Version, c.References[i].ID = v.Number, v.ID
	}
	return c, nil
}

// parseCandidate resolves a client's schema, and parses it.
func (s *State) parseCandidate(
	subject string, in Schema, normalize, includeDeleted bool,
) (c candidateSchema, err error) {
	if c.Schema, err = s.resolveReferences(in, includeDeleted); err != nil {
		return c, err
	}
	if c.parsed, err = s.parse(c.Schema, s.byDigest[c.digest()] != nil); err != nil {
		return c, invalidSchemaError(err)
	}
	c.Text = c.parsed.Text()
	if byDefault := s.EffectiveSettings(subject).Normalize; normalize || (byDefault != nil && *byDefault) {
		if c.Text, err = c.parsed.Normalized(s.budget); err != nil {
			return c, invalidSchemaError(err)
		}
		c.loose = true
		slices.SortStableFunc(c.References, compareReferenceNames)
	} else if c.Type == format.Protobuf {
		// Detect a base64 Protobuf descriptor, which lacks the comments and layout of its source file.
		_, err := base64.StdEncoding.DecodeString(in.Text)
		c.loose = err == nil
	}
	return c, nil
}

func compareReferenceNames(a, b Reference) int { return strings.Compare(a.Name, b.Name) }

// Parse parses a registered schema with all that it refers to.
func (s *State) Parse(schema Schema) (*format.Schema, error) { return s.parse(schema, true) }

func (s *State) parse(schema Schema, alreadyRegistered bool) (*format.Schema, error) {
	source, err := s.buildSource(schema, map[int]*format.Source{})
	if err != nil {
		return nil, err
	}
	return format.ParseWithBudget(s.budget, source, alreadyRegistered)
}

// buildSource returns schema with its imports resolved. It caches them in built, so that shared references do not take
// exponential time.
func (s *State) buildSource(schema Schema, built map[int]*format.Source) (format.Source, error) {
	out := format.Source{Type: schema.Type, Text: schema.Text}
	for _, ref := range schema.References {
		imported, begun := built[ref.ID]
		if !begun && s.entries[ref.ID] != nil {
			built[ref.ID] = nil
			source, err := s.buildSource(s.entries[ref.ID].Schema, built)
			if err != nil {
				return out, err
			}
			imported, built[ref.ID] = &source, &source
		}
		if imported == nil {
			return out, fmt.Errorf("the schema %d of the reference %q was lost in a recovery", ref.ID, ref.Name)
		}
		out.Imports = append(out.Imports, format.Import{Name: ref.Name, Source: *imported})
	}
	return out, nil
}

// findVersion returns the highest of the versions that has the candidate's schema.
func (s *State) findVersion(c candidateSchema, versions []Version) (Version, bool) {
	ids := s.byDigest[c.digest()]
	for _, v := range slices.Backward(versions) {
		if slices.Contains(ids, v.ID) {
			return v, true
		}
	}
	if !c.loose {
		return Version{}, false
	}
	sorted := func(refs []Reference) []Reference {
		return slices.SortedStableFunc(slices.Values(refs), compareReferenceNames)
	}
	normal, _ := c.parsed.Normalized(s.budget)
	for _, v := range slices.Backward(versions) {
		if old := s.Schema(v.ID); old.Type == c.Type && slices.Equal(sorted(old.References), sorted(c.References)) {
			if parsed, err := s.Parse(old); err == nil {
				if text, err := parsed.Normalized(s.budget); err == nil && text == normal {
					return v, true
				}
			}
		}
	}
	return Version{}, false
}

// Lookup returns the version of a subject that has a schema.
func (s *State) Lookup(subject string, in Schema, normalize, includeDeleted bool) (Version, error) {
	versions, err := s.Versions(subject, includeDeleted)
	if err != nil {
		return Version{}, err
	}
	c, err := s.parseCandidate(subject, in, normalize, true)
	if err != nil {
		return Version{}, err
	}
	if v, found := s.findVersion(c, versions); found {
		return v, nil
	}
	return Version{}, Errorf(CodeNoSchema, "Schema not found")
}

// CheckCompatibility returns the reasons why a schema is incompatible with the given version, under the subject's
// compatibility level. If number is 0, it checks against the same versions as a registration would.
func (s *State) CheckCompatibility(subject string, number int, in Schema, normalize bool) ([]string, error) {
	versions := copyVersions(s.subjects[subject], false)
	if number != 0 && (number != LatestVersion || versions != nil) {
		v, err := s.Version(subject, number, false)
		if err != nil {
			return nil, Errorf(CodeNoVersion, "Version %d not found.", number)
		}
		versions = []Version{v}
	}
	c, err := s.parseCandidate(subject, in, normalize, false)
	if err != nil {
		return nil, err
	}
	return s.incompatibilities(c, s.EffectiveSettings(subject).Level, versions), nil
}

// incompatibilities compares a new schema with the latest of versions, or with all of them if level is transitive. It
// returns the problems found with the newest incompatible version.
func (s *State) incompatibilities(c candidateSchema, level Level, versions []Version) (out []string) {
	for _, v := range slices.Backward(versions) {
		if level == "NONE" {
			break
		}
		old, err := s.Parse(s.Schema(v.ID))
		if err != nil {
			return []string{fmt.Sprintf("version %d does not parse: %v", v.Number, err)}
		}
		note := func(what string, reader, writer *format.Schema) {
			for _, p := range format.CompareWithBudget(s.budget, reader, writer) {
				out = append(out, fmt.Sprintf(what+": %s", v.Number, p))
			}
		}
		if level.includesDirection("BACKWARD") {
			note("the new schema cannot read records of version %d", c.parsed, old)
		}
		if level.includesDirection("FORWARD") {
			note("version %d cannot read records of the new schema", old, c.parsed)
		}
		if out != nil || !level.transitive() {
			break
		}
	}
	return out[:min(len(out), reportedProblemsMax)]
}

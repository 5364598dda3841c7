package rest

import (
	"context"
	"slices"
	"strings"

	"strandline/schema/format"
	"strandline/schema/registry"
)

// described is a schema as the API shows it, with its version where a route has one.
type described struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	ID      int    `json:"id,omitempty"`
	registry.Schema
	Deleted bool `json:"deleted,omitempty"`
}

// present returns a schema in the form that the parameter format asks for.
func (c *call) present(s *registry.State, id int) (registry.Schema, error) {
	out := s.Schema(id)
	if c.query.Get("format") == "serialized" && out.Type == format.Protobuf {
		parsed, err := s.Parse(out)
		if err != nil {
			return out, err
		}
		out.Text = parsed.Serialized()
	}
	if out.Type == format.Avro {
		out.Type = "" // as Confluent's registry, for clients that know only Avro
	}
	out.References = slices.Clone(out.References)
	for i := range out.References {
		out.References[i].ID = 0
	}
	return out, nil
}

func (c *call) described(s *registry.State, v registry.Version) (any, error) {
	schema, err := c.present(s, v.ID)
	return described{v.Subject, v.Number, v.ID, schema, v.Deleted}, err
}

func (c *call) textOfVersion(s *registry.State, v registry.Version) (any, error) {
	schema, err := c.present(s, v.ID)
	return text(schema.Text), err
}

func (c *call) referrers(s *registry.State, v registry.Version) (any, error) {
	var ids []int
	for _, by := range c.shown(s.Referrers(v, false), false) {
		ids = append(ids, by.ID)
	}
	return paged(c, slices.Compact(ids)), nil
}

// shown leaves out the versions that the caller may not describe, and unless deleted the soft-deleted ones.
func (c *call) shown(all []registry.Version, deleted bool) (out []registry.Version) {
	for _, v := range all {
		if (deleted || !v.Deleted) && c.shows(v.Subject) {
			out = append(out, v)
		}
	}
	return out
}

func (c *call) schemaOfID(s *registry.State, _ []registry.Version) (any, error) {
	return c.present(s, c.id)
}

func (c *call) textOfID(s *registry.State, uses []registry.Version) (any, error) {
	return c.textOfVersion(s, uses[0])
}

func (c *call) subjectsOfID(_ *registry.State, uses []registry.Version) (any, error) {
	var names []string
	for _, v := range c.shown(uses, c.flag("deleted")) {
		names = append(names, v.Subject)
	}
	slices.Sort(names)
	return paged(c, slices.Compact(names)), nil
}

func (c *call) versionsOfID(_ *registry.State, uses []registry.Version) (any, error) {
	type use struct {
		Subject string `json:"subject"`
		Version int    `json:"version"`
	}
	var out []use
	for _, v := range c.shown(uses, c.flag("deleted")) {
		out = append(out, use{v.Subject, v.Number})
	}
	return paged(c, out), nil
}

// names returns the subjects that the parameters select, of those that the caller may describe.
func (c *call) names(s *registry.State) []string {
	prefix := strings.TrimPrefix(c.query.Get("subjectPrefix"), ":*:") // ":*:" stands for all schema contexts
	return slices.DeleteFunc(s.Subjects(c.flag("deleted") || c.flag("deletedOnly")), func(name string) bool {
		if _, gone := s.Version(name, registry.Latest, false); c.flag("deletedOnly") && gone == nil {
			return true
		}
		return !strings.HasPrefix(name, prefix) || !c.shows(name)
	})
}

func (c *call) subjects(s *registry.State) (any, error) { return paged(c, c.names(s)), nil }

func (c *call) versions(s *registry.State) (any, error) {
	all, err := s.Versions(c.subject, c.flag("deleted") || c.flag("deletedOnly"))
	var numbers []int
	for _, v := range all {
		if v.Deleted || !c.flag("deletedOnly") {
			numbers = append(numbers, v.Number)
		}
	}
	return paged(c, numbers), err
}

func (c *call) schemas(s *registry.State) (any, error) {
	var chosen []registry.Version
	for _, name := range c.names(s) {
		all, _ := s.Versions(name, c.flag("deleted"))
		if c.flag("latestOnly") {
			all = all[max(0, len(all)-1):]
		}
		chosen = append(chosen, all...)
	}
	out := []any{}
	for _, v := range paged(c, chosen) {
		d, err := c.described(s, v)
		if err != nil {
			return nil, err
		}
		out = append(out, d)
	}
	return out, nil
}

func (c *call) lookup(ctx context.Context) (any, error) {
	in, err := c.schema()
	if err != nil {
		return nil, err
	}
	return reading(func(c *call, s *registry.State) (any, error) {
		v, err := s.Lookup(c.subject, in.Schema, c.flag("normalize"), c.flag("deleted"))
		if err != nil {
			return nil, err
		}
		return c.described(s, v)
	})(c, ctx)
}

func (c *call) check(ctx context.Context) (any, error) {
	in, err := c.schema()
	if err != nil {
		return nil, err
	}
	return reading(func(c *call, s *registry.State) (any, error) {
		problems, err := s.Check(c.subject, c.version, in.Schema, c.flag("normalize"))
		out := map[string]any{"is_compatible": problems == nil}
		if c.flag("verbose") {
			out["messages"] = append([]string{}, problems...)
		}
		return out, err
	})(c, ctx)
}

func configOf(s registry.Settings) any {
	return struct {
		Level     registry.Level `json:"compatibilityLevel"`
		Normalize *bool          `json:"normalize,omitempty"`
	}{s.Level, s.Normalize}
}

func (c *call) config(s *registry.State) (any, error) {
	settings, err := s.Config(c.subject, c.flag("defaultToGlobal"))
	return configOf(settings), err
}

func (c *call) mode(s *registry.State) (any, error) {
	settings, err := s.Mode(c.subject, c.flag("defaultToGlobal"))
	return registry.Settings{Mode: settings.Mode}, err
}

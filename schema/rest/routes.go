package rest

import (
	"context"
	"net/http"

	"strandline/metadata/access"
	"strandline/schema/format"
	"strandline/schema/registry"
)

type handler func(*call, context.Context) (any, error)

var routes = []struct {
	method, path string
	needs        access.Operation
	serve        handler
}{
	{http.MethodGet, "/", access.Describe, constant(struct{}{})},
	{http.MethodGet, "/schemas/types", access.Describe, constant([]format.Type{format.JSON, format.Protobuf, format.Avro})},
	{http.MethodGet, "/schemas", access.Describe, reading((*call).schemas)},
	{http.MethodGet, "/schemas/ids/{id}", access.Describe, byID((*call).schemaOfID)},
	{http.MethodGet, "/schemas/ids/{id}/schema", access.Describe, byID((*call).textOfID)},
	{http.MethodGet, "/schemas/ids/{id}/subjects", access.Describe, byID((*call).subjectsOfID)},
	{http.MethodGet, "/schemas/ids/{id}/versions", access.Describe, byID((*call).versionsOfID)},

	{http.MethodGet, "/subjects", access.Describe, reading((*call).subjects)},
	{http.MethodPost, "/subjects/{subject}", access.Describe, (*call).lookup},
	{http.MethodDelete, "/subjects/{subject}", access.Alter, (*call).deleteSubject},
	{http.MethodGet, "/subjects/{subject}/versions", access.Describe, reading((*call).versions)},
	{http.MethodPost, "/subjects/{subject}/versions", access.Write, (*call).register},
	{http.MethodGet, "/subjects/{subject}/versions/{version}", access.Describe, byVersion((*call).described)},
	{http.MethodDelete, "/subjects/{subject}/versions/{version}", access.Alter, (*call).deleteVersion},
	{http.MethodGet, "/subjects/{subject}/versions/{version}/schema", access.Describe, byVersion((*call).textOfVersion)},
	{http.MethodGet, "/subjects/{subject}/versions/{version}/referencedby", access.Describe, byVersion((*call).referrers)},

	{http.MethodPost, "/compatibility/subjects/{subject}/versions", access.Describe, (*call).check},
	{http.MethodPost, "/compatibility/subjects/{subject}/versions/{version}", access.Describe, (*call).check},

	{http.MethodGet, "/config", access.Describe, reading((*call).config)},
	{http.MethodPut, "/config", access.Alter, (*call).setConfig},
	{http.MethodDelete, "/config", access.Alter, (*call).clearConfig},
	{http.MethodGet, "/config/{subject}", access.Describe, reading((*call).config)},
	{http.MethodPut, "/config/{subject}", access.Alter, (*call).setConfig},
	{http.MethodDelete, "/config/{subject}", access.Alter, (*call).clearConfig},

	{http.MethodGet, "/mode", access.Describe, reading((*call).mode)},
	{http.MethodPut, "/mode", access.Alter, (*call).setMode},
	{http.MethodDelete, "/mode", access.Alter, (*call).clearMode},
	{http.MethodGet, "/mode/{subject}", access.Describe, reading((*call).mode)},
	{http.MethodPut, "/mode/{subject}", access.Alter, (*call).setMode},
	{http.MethodDelete, "/mode/{subject}", access.Alter, (*call).clearMode},
}

func constant(value any) handler {
	return func(*call, context.Context) (any, error) { return value, nil }
}

// reading returns a handler that runs query on the current state.
func reading(query func(*call, *registry.State) (any, error)) handler {
	return func(c *call, ctx context.Context) (out any, _ error) {
		err := c.registry.Read(ctx, func(s *registry.State) (err error) {
			out, err = query(c, s)
			return err
		})
		return out, err
	}
}

// byVersion returns a handler that runs query on the version that the path names.
func byVersion(query func(*call, *registry.State, registry.Version) (any, error)) handler {
	return reading(func(c *call, s *registry.State) (any, error) {
		v, err := s.Version(c.subject, c.version, c.flag("deleted"))
		if err != nil {
			return nil, err
		}
		return query(c, s, v)
	})
}

// byID returns a handler for the schema id in the path. query gets the versions with that
// id that the caller may describe, soft-deleted ones too. There is at least one.
func byID(query func(*call, *registry.State, []registry.Version) (any, error)) handler {
	return func(c *call, ctx context.Context) (out any, _ error) {
		err := c.registry.ReadKnown(ctx, c.id, func(s *registry.State) (err error) {
			all := s.Uses(c.id, true)
			if all == nil {
				return registry.NoSchema(c.id)
			}
			shown := c.shown(all, true)
			if shown == nil {
				_ = c.mayOn(access.Describe, all[0].Subject) // for the audit log; its error would reveal the subject
				return registry.Errorf(registry.CodeForbidden, "%s lacks Describe on the topics of the subjects that have schema %d", c.rights.Principal, c.id)
			}
			out, err = query(c, s, shown)
			return err
		})
		return out, err
	}
}

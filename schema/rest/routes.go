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
	{http.MethodGet, "/", access.Describe, constantHandler(struct{}{})},
	{
		http.MethodGet, "/schemas/types", access.Describe,
		constantHandler([]format.Type{format.JSON, format.Protobuf, format.Avro}),
	},
	{http.MethodGet, "/schemas", access.Describe, stateHandler((*call).schemas)},
	{http.MethodGet, "/schemas/ids/{id}", access.Describe, idHandler((*call).schemaOfID)},
	{http.MethodGet, "/schemas/ids/{id}/schema", access.Describe, idHandler((*call).schemaTextOfID)},
	{http.MethodGet, "/schemas/ids/{id}/subjects", access.Describe, idHandler((*call).subjectsOfID)},
	{http.MethodGet, "/schemas/ids/{id}/versions", access.Describe, idHandler((*call).versionsOfID)},

	{http.MethodGet, "/subjects", access.Describe, stateHandler((*call).subjects)},
	{http.MethodPost, "/subjects/{subject}", access.Describe, (*call).lookup},
	{http.MethodDelete, "/subjects/{subject}", access.Alter, (*call).deleteSubject},
	{http.MethodGet, "/subjects/{subject}/versions", access.Describe, stateHandler((*call).versions)},
	{http.MethodPost, "/subjects/{subject}/versions", access.Write, (*call).register},
	{http.MethodGet, "/subjects/{subject}/versions/{version}", access.Describe, versionHandler((*call).describeVersion)},
	{http.MethodDelete, "/subjects/{subject}/versions/{version}", access.Alter, (*call).deleteVersion},
	{
		http.MethodGet, "/subjects/{subject}/versions/{version}/schema", access.Describe,
		versionHandler((*call).schemaTextOfVersion),
	},
	{
		http.MethodGet, "/subjects/{subject}/versions/{version}/referencedby", access.Describe,
		versionHandler((*call).referrers),
	},

	{http.MethodPost, "/compatibility/subjects/{subject}/versions", access.Describe, (*call).checkCompatibility},
	{
		http.MethodPost, "/compatibility/subjects/{subject}/versions/{version}", access.Describe,
		(*call).checkCompatibility,
	},

	{http.MethodGet, "/config", access.Describe, stateHandler((*call).config)},
	{http.MethodPut, "/config", access.Alter, (*call).setConfig},
	{http.MethodDelete, "/config", access.Alter, (*call).clearConfig},
	{http.MethodGet, "/config/{subject}", access.Describe, stateHandler((*call).config)},
	{http.MethodPut, "/config/{subject}", access.Alter, (*call).setConfig},
	{http.MethodDelete, "/config/{subject}", access.Alter, (*call).clearConfig},

	{http.MethodGet, "/mode", access.Describe, stateHandler((*call).mode)},
	{http.MethodPut, "/mode", access.Alter, (*call).setMode},
	{http.MethodDelete, "/mode", access.Alter, (*call).clearMode},
	{http.MethodGet, "/mode/{subject}", access.Describe, stateHandler((*call).mode)},
	{http.MethodPut, "/mode/{subject}", access.Alter, (*call).setMode},
	{http.MethodDelete, "/mode/{subject}", access.Alter, (*call).clearMode},
}

func constantHandler(value any) handler {
	return func(*call, context.Context) (any, error) { return value, nil }
}

// stateHandler returns a handler that runs query on the current state.
func stateHandler(query func(*call, *registry.State) (any, error)) handler {
	return func(c *call, ctx context.Context) (out any, _ error) {
		err := c.registry.Read(ctx, func(s *registry.State) (err error) {
			out, err = query(c, s)
			return err
		})
		return out, err
	}
}

// versionHandler returns a handler that runs query on the version that the path names.
func versionHandler(query func(*call, *registry.State, registry.Version) (any, error)) handler {
	return stateHandler(func(c *call, s *registry.State) (any, error) {
		v, err := s.Version(c.subject, c.version, c.boolParam("deleted"))
		if err != nil {
			return nil, err
		}
		return query(c, s, v)
	})
}

// idHandler returns a handler for the schema id in the path. query gets the versions with that
// id that the caller may describe, soft-deleted ones too. There is at least one.
func idHandler(query func(*call, *registry.State, []registry.Version) (any, error)) handler {
	return func(c *call, ctx context.Context) (out any, _ error) {
		err := c.registry.ReadByID(ctx, c.id, func(s *registry.State) (err error) {
			all := s.VersionsWithID(c.id, true)
			if all == nil {
				return registry.SchemaNotFoundError(c.id)
			}
			shown := c.visibleVersions(all, true)
			if shown == nil {
				_ = c.authorizeSubject(access.Describe, all[0].Subject) // for the audit log; its error would reveal the subject
				return registry.Errorf(registry.CodeForbidden,
					"%s lacks Describe on the topics of the subjects that have schema %d", c.rights.Principal, c.id)
			}
			out, err = query(c, s, shown)
			return err
		})
		return out, err
	}
}

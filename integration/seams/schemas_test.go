package seams

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/schema/rest"
)

// ask sends a request to the schema registry as a command does. It decodes an answer with the status 200.
func (c *cluster) ask(method, target, body string, into any) (status int) {
	c.t.Helper()
	text, _ := json.Marshal(rest.Request{Method: method, Target: target, Body: []byte(body)})
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.Tag, append([]byte(extension.SchemasPath), text...))
	resp, err := req.RequestWith(ctx, c.client.SeedBrokers()[0])
	require.NoError(c.t, err)
	var response struct{ Body rest.Response }
	require.NoError(c.t, json.Unmarshal(extension.TagOf(&resp.UnknownTags), &response))
	require.NotZero(c.t, response.Body.Status, "%s has no registry", c.name)
	require.Less(c.t, response.Body.Status, 500, "%s %s on %s: %s", method, target, c.name, response.Body.Body)
	if response.Body.Status == http.StatusOK {
		require.NoError(c.t, json.Unmarshal(response.Body.Body, into))
	}
	return response.Body.Status
}

func changeSchemas(w *world) {
	subject := pick(w, "a-value", "b-value")
	schema := fmt.Sprintf(`{"type":"record","name":"r","fields":[{"name":"f%d","type":"%s"}]}`, w.rng.IntN(4),
		pick(w, "int", "long"))
	level, remove := pick(w, "NONE", "NONE", "BACKWARD"), w.chance(4)
	w.note("register %s in %s under %s; delete the subject first: %v", schema, subject, level, remove)
	w.both(func(c *cluster) {
		if remove {
			c.ask(http.MethodDelete, "/subjects/"+subject, "", new(any))
		}
		require.Equal(w.t, http.StatusOK,
			c.ask(http.MethodPut, "/config/"+subject, `{"compatibility":"`+level+`"}`, new(any)))
		var got struct{ ID int }
		if c.ask(http.MethodPost, "/subjects/"+subject+"/versions", fmt.Sprintf(`{"schema":%q}`, schema),
			&got) == http.StatusOK {
			if former, used := c.schemas[got.ID]; used {
				require.Equal(w.t, former, schema, "the id %d on %s", got.ID, c.name)
			}
			c.schemas[got.ID] = schema
		}
	})
}

// portraySchemas leaves out the ids, because a recovery skips some. Each must keep its schema.
func portraySchemas(w *world, c *cluster, p portrait) error {
	var versions []struct {
		Subject, Schema string
		Version, ID     int
		Deleted         bool
	}
	c.ask(http.MethodGet, "/schemas?deleted=true", "", &versions)
	for _, v := range versions {
		require.Equal(w.t, c.schemas[v.ID], v.Schema, "the id %d on %s", v.ID, c.name)
		var config any
		c.ask(http.MethodGet, "/config/"+v.Subject, "", &config)
		// A fact of a topic is compared also after the recovery of a single one.
		p[fact{"the schemas", fmt.Sprint(v.Subject, " version ", v.Version)}] = fmt.Sprint(v.Schema, v.Deleted, config)
	}
	return nil
}

// enableRegistry names a port that is taken. A listener that waits for connections would stop the fake clock.
func enableRegistry(w *world, file map[string]string) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = taken.Close() })
	file["schema.registry.listeners"], file["schema.registry.listeners.optional"] = "http://"+taken.Addr().String(),
		"true"
}

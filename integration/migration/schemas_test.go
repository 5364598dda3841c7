package migration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/integration/kit"
)

// registryNode is a broker with a schema registry.
type registryNode struct {
	*side
	server   *kit.Server
	url      string
	registry *sr.Client
}

func startRegistryNode(t *testing.T) registryNode {
	url := "http://" + kit.FreeAddr(t)
	server := kit.Start(t, map[string]string{"schema.registry.listeners": url})
	registry, err := sr.NewClient(sr.URLs(url))
	require.NoError(t, err)
	return registryNode{newSide(t, server.Addr), server, url, registry}
}

func (n registryNode) register(name, fieldType string, references ...sr.SchemaReference) (int, error) {
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"f","type":%q}]}`, name, fieldType)
	return n.registry.RegisterSchema(n.t.Context(), name+"-value",
		sr.Schema{Schema: text, References: references}, -1, -1)
}

func (n registryNode) mustRegister(name, fieldType string, references ...sr.SchemaReference) int {
	n.t.Helper()
	id, err := n.register(name, fieldType, references...)
	require.NoError(n.t, err)
	return id
}

func TestMirroredSchemasKeepTheirIDs(t *testing.T) {
	t.Parallel()
	for _, end := range []string{
		"promote old --execute", "failover old --execute", "delete old", "alter old --schemas=",
	} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			source, target := startRegistryNode(t), startRegistryNode(t)
			source.command("", "topic", "create", "orders")
			source.mustRegister("price", "int")
			id := source.mustRegister("orders", "price", sr.SchemaReference{
				Name:    "price",
				Subject: "price-value",
				Version: 1,
			})
			target.command("", "mirror", "create", "old", "--source", source.addr, "--schemas", source.url)
			kit.Eventually(t, waitTimeout, "the schemas arrive", func() bool {
				_, err := target.registry.SchemaByID(t.Context(), id)
				return err == nil
			})
			require.Equal(t, source.command("", "schema", "list"), target.command("", "schema", "list"))
			_, err := target.register("local", "int")
			require.ErrorContains(t, err, "mirror promote")

			late := source.mustRegister("late", "int")
			promotes := strings.HasPrefix(end, "promote")
			if strings.HasPrefix(end, "failover") {
				source.server.Kill()
			}
			target.command("", strings.Fields("mirror "+end)...)
			if promotes {
				require.Equal(t, source.command("", "schema", "list"), target.command("", "schema", "list"))
				require.Equal(t, late+1001, target.mustRegister("local", "int"))
			} else {
				target.server.Restart(true)
				require.Greater(t, target.mustRegister("local", "int"), id+1000)
			}
		})
	}
}

func TestAConflictingSchemaBlocksThePromotion(t *testing.T) {
	t.Parallel()
	source, target := startRegistryNode(t), startRegistryNode(t)
	source.command("", "topic", "create", "orders")
	require.Equal(t, source.mustRegister("orders", "int"), target.mustRegister("local", "int"))
	target.command("", "mirror", "create", "old", "--source", source.addr, "--schemas", source.url)
	for _, line := range []string{"mirror status old", "mirror promote old --execute --timeout 2s"} {
		kit.Eventually(t, waitTimeout, line+" names the conflict", func() bool {
			stdout, stderr, _ := target.server.CLI("", strings.Fields(line)...)
			return strings.Contains(stdout+stderr, "version 1 of orders-value, with id 1, is not imported")
		})
	}
	require.Equal(t, "old", target.config("orders", "mirror.name"))
}

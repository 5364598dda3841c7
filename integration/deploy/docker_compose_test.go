//go:build deploy

package deploy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

const produceWithSchema = "produce homes --key-separator = --schema homes-value"

// composeProject runs the manual's Compose commands in the engine's clone.
type composeProject struct {
	engine
	composeManual
}

func newComposeProject(e engine) composeProject {
	// tools.sh says why Compose 5 cannot build here.
	e.sh(`ln -sf "$1" client/cli-plugins/docker-compose`, deployTool(e.t, "docker-compose-2"))
	e.standIn("localhost/minio", "minio", "sh", "mkdir", "curl")
	e.t.Setenv("MINIO_IMAGE", "localhost/minio")
	return composeProject{e, readComposeManual(e.t)}
}

// follow runs a script of the manual.
func (p composeProject) follow(script string) string {
	p.t.Helper()
	return p.sh("cd clone\n" + script)
}

// inBroker runs a command of strandline in the container of broker 1.
func (p composeProject) inBroker(input, command string) {
	p.t.Helper()
	p.sh(`docker exec -i strandline-broker1-1 strandline $2 <<<"$1"`, input, command)
}

// startWriter runs a command for the table writer, which must leave all other containers running as they are.
func (p composeProject) startWriter(command string) {
	p.t.Helper()
	const others = `docker inspect -f '{{.Id}} {{.State.StartedAt}}' strandline-{minio,broker1,broker2,broker3}-1`
	before := p.sh(others)
	p.follow(command)
	require.Equal(p.t, before, p.sh(others), command)
}

// requireRows waits until the table has that many rows, none of them bad. The writer must not have exited.
func (p composeProject) requireRows(rows int) {
	p.t.Helper()
	p.await(fmt.Sprintf(`docker exec strandline-table-1 strandline table status homes -o json \
		--warehouse s3://strandline/tables | grep '"rows":%d,' | grep '"bad_records":0[,}]'`, rows))
	require.Equal(p.t, "0", p.sh(`docker inspect -f '{{.RestartCount}}' strandline-table-1`))
}

// requireSchemasAreRead produces a record with a schema, after which the table must have that many rows.
func (p composeProject) requireSchemasAreRead(rows int) {
	p.t.Helper()
	p.inBroker(`{"type": "record", "name": "Home", "fields": [{"name": "city", "type": "string"}]}`,
		"schema register homes-value -")
	p.inBroker(`eve={"city": "Bern"}`, produceWithSchema)
	p.requireRows(rows)
	require.NotContains(p.t, p.sh("docker logs strandline-table-1"), "no schema registry")
}

func TestDockerRunsComposeWithTheTableWriter(t *testing.T) {
	withDocker(t, func(e engine) {
		p := newComposeProject(e)
		p.follow(p.plain)
		p.inBroker("ann=Oslo", "produce homes --key-separator =")
		p.startWriter(p.table)
		p.requireRows(1)

		t.Log("with the schema registry")
		p.follow(p.schemas)
		for _, command := range []string{p.table, earlierTableCommand} {
			p.sh("docker rm --force strandline-table-1")
			p.startWriter(command)
		}
		require.Equal(t, "[]", p.sh("curl -fsS localhost:8081/subjects"))
		p.requireSchemasAreRead(2)

		t.Log("the writer starts before the store and the brokers")
		p.follow("cd terraform/container && docker compose --profile table down")
		p.follow(p.table)
		p.follow(p.plain)
		p.inBroker(`bob={"city": "Rome"}`, produceWithSchema)
		p.requireRows(3)
	})
}

func TestDockerRunsSecuredComposeWithTheTableWriter(t *testing.T) {
	withDocker(t, func(e engine) {
		p := newComposeProject(e)
		require.Contains(t, p.follow(p.secured), "User:admin")
		p.inBroker("", "topic create homes")
		p.inBroker("ann=Oslo", "produce homes --key-separator =")
		p.startWriter(earlierTableCommand) // this writer has no login
		p.startWriter(p.table)
		p.requireRows(1)
		require.Contains(t, p.sh("! strandline topic list"), "TLS")

		t.Log("with the schema registry")
		p.follow("echo SCHEMA_REGISTRY_SCHEME=https >> terraform/container/.env\n" + p.schemas)
		p.sh("docker rm --force strandline-table-1")
		p.startWriter(p.table)
		require.Equal(t, "401", p.sh(`curl -ksS -o /dev/null -w '%{http_code}' https://localhost:8081/subjects`))
		p.requireSchemasAreRead(2)
	})
}

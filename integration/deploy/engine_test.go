//go:build deploy

package deploy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

const engineUp = "docker-compose up --no-build --pull never --wait --wait-timeout 300"

func TestEngineRunsTheImage(t *testing.T) {
	withEngine(t, func(e engine) {
		for _, want := range []string{"x", "x\nx"} {
			e.sh(`docker run -d --name one -p 127.0.0.1:9092:9092 -v strandline:/var/lib/strandline "$1"`, engineImage)
			e.sh(`docker exec one strandline health --wait; docker healthcheck run one; echo x | strandline produce t`)
			require.Equal(t, want, e.sh(`strandline consume t --exit-at-end`))
			e.sh(`docker stop --time 60 one`)
			require.Equal(t, "0", e.sh(`docker inspect -f '{{.State.ExitCode}}' one`))
			e.sh(`docker rm one`)
		}
	})
}

func TestEngineRunsCompose(t *testing.T) {
	withEngine(t, func(e engine) {
		e.prepareCompose()
		t.Setenv("COMPOSE_FILE", "compose.yaml:compose.schemas.yaml")
		e.sh(engineUp)
		require.Equal(t, "127.0.0.1", e.sh(`docker ps --format '{{.Ports}}' | grep -oP '[\d.]+(?=:)' | sort -u`))
		e.sh(`strandline topic create orders --partitions 3 --config local.retention.ms=1000
			for p in 0 1 2; do seq 1000 | strandline produce orders --partition $p; done
			strandline tier flush`)
		require.Contains(t, e.sh(`curl -fsS localhost:9644/console/topics`), "orders")
		require.Equal(t, "[]", e.sh(`curl -fsS localhost:8082/subjects`))

		t.Log("new containers on the same volumes")
		e.sh("docker-compose down; " + engineUp)
		require.Equal(t, "3000", e.sh(`docker-compose exec -T broker2 strandline consume orders --exit-at-end | wc -l`))
		e.await(`strandline consume orders --exit-at-end && strandline tier status | grep 'read back'`)

		e.requireTableWriter()
	})
}

func TestEngineRunsComposeSecured(t *testing.T) {
	withEngine(t, func(e engine) {
		e.prepareCompose()
		t.Setenv("COMPOSE_FILE", "compose.yaml:compose.secure.yaml")
		t.Setenv("MINIO_ROOT_PASSWORD", "a-password-of-my-own")
		e.sh(`strandline security init --node-dir /run/secrets/strandline \
				--node 1=broker1 --node 2=broker2 --node 3=broker3
			chmod -R a+rX security/node-*`)
		e.sh(engineUp)
		e.await(`strandline whoami -b localhost:9092 --command-config security/admin/client.properties | grep :admin`)
		require.Contains(t, e.sh(`! strandline topic list`), "TLS")
		e.sh(`docker-compose exec -T broker1 strandline topic create private`)
		page := e.sh(`curl -ksSL https://localhost:9644/console/topics`)
		require.Contains(t, page, `type="password"`)
		require.NotContains(t, page, "private")

		e.requireTableWriter()
	})
}

// requireTableWriter runs the manual's command for the table writer, in the folder of prepareCompose.
func (e engine) requireTableWriter() {
	e.t.Helper()
	e.sh(`docker-compose exec -T broker1 strandline topic create homes
		docker-compose exec -T broker1 strandline produce homes --key-separator = <<<ann=Oslo`)
	// Not every podman has the subcommand compose.
	e.sh(`mkdir terraform; ln -s .. terraform/container; docker() { docker-compose "${@:2}"; }
		` + readComposeManual(e.t).table)
	e.await(`docker-compose exec -T table strandline table status homes -o json \
		--warehouse s3://strandline/tables | grep '"rows":1,'`)
}

func TestEngineRunsTheDevelopmentRecipes(t *testing.T) {
	withEngine(t, func(e engine) {
		const roundTrip = `echo hello | strandline produce orders -b "$bootstrap"
			strandline consume orders --exit-at-end -b "$bootstrap"`
		mapped := e.recipe("A port that is mapped after the start", "sh")
		require.Contains(t, e.sh("umask 077\n"+mapped+roundTrip), "hello")

		e.write("compose.yaml", "name: shop\n"+e.recipe("Compose", "yaml"))
		e.sh(engineUp + "; echo hello | strandline produce orders")
		e.sh("docker-compose down; " + engineUp)
		require.Contains(t, e.sh(`curl -fsS localhost:8081/subjects localhost:9644/console/topics`), "orders")
		require.Contains(t, e.neighbour("consume orders --exit-at-end -b kafka:19092"), "hello")
	})
}

// neighbour runs a command in another container of the Compose project "shop".
func (e engine) neighbour(command string) string {
	e.t.Helper()
	return e.sh(`docker run --rm --no-healthcheck --network shop_default "$1" $2`, engineImage, command)
}

// convertedFile is a Compose file for Kafka, changed as docs/development.md says.
const convertedFile = `name: shop
services:
  kafka:
    image: %s
    command: server --dev
    environment: [%s]
    volumes: [%s]
volumes:
  data:
`

func TestEngineRunsKafkasComposeFiles(t *testing.T) {
	withEngine(t, func(e engine) {
		for _, c := range []struct{ variable, volume, stop string }{
			{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092", "data:/var/lib/kafka/data", "down"},
			{"KAFKA_CFG_LISTENERS=PLAINTEXT://:9092", "data:/bitnami", "down"},
			{"KAFKA_LISTENERS=PLAINTEXT://:9092", "", "stop"},
		} {
			e.write("compose.yaml", fmt.Sprintf(convertedFile, engineImage, c.variable, c.volume))
			e.sh(engineUp + "; docker-compose exec -T kafka strandline topic create orders")
			e.sh("echo kept | docker exec -i shop-kafka-1 strandline produce orders")
			e.sh("docker-compose " + c.stop + "; " + engineUp)
			require.Contains(t, e.neighbour("consume orders --exit-at-end -b kafka:9092"), "kept", c)
			e.sh("docker-compose down --volumes")
		}
	})
}

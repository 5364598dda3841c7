//go:build deploy

package deploy

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// composeManual has the manual's commands for Compose, as they are printed. Each script starts in a clone's root.
type composeManual struct {
	// plain and secured start a cluster, schemas adds the registry to one, and table starts the table writer.
	plain, secured, schemas, table string
}

// earlierTableCommand is the command that the manual of 0.14 gave for the table writer.
const earlierTableCommand = "TABLE_TOPICS=homes TABLE_FLAGS=--latest " +
	"docker compose -f terraform/container/compose.yaml up --detach table"

func readComposeManual(t *testing.T) composeManual {
	find := func(pattern, text string) string {
		match := regexp.MustCompile(pattern).FindStringSubmatch(text)
		require.NotNil(t, match, pattern)
		return match[1]
	}
	containers := strings.Join(pageBlocks(t, "docs/deploy.md", "Containers"), "\n")
	header := find(`((?:#   .*\n)+)`, repoText(t, "terraform/container/compose.schemas.yaml"))
	return composeManual{
		plain:   find(`(.*docker compose.*)`, containers),
		secured: pageBlocks(t, "docs/deploy.md", "Secured with compose")[0],
		schemas: "cd terraform/container\n" + strings.ReplaceAll(header, "#   ", ""),
		table:   find("`([^`]*docker compose[^`]*)`", repoText(t, "docs/tables.md")),
	}
}

// composeClone returns a folder with a fresh clone's files for Compose.
func composeClone(t *testing.T) string {
	clone := t.TempDir()
	boxShell(t, clone, `umask 022; install -D -m 644 -t terraform/container "$1"/{compose*.yaml,client.properties}`,
		repoPath(t, "terraform/container"))
	return clone
}

// composePlan runs a script without an engine, with the given program as strandline. It returns the services that the
// script's `docker compose up` would create or replace.
func composePlan(t *testing.T, clone, strandline, script string) map[string]composeService {
	const standIns = `compose=$1 program=$2 plan=$PWD/plan.json
		strandline() { "$program" "$@"; }
		docker() {
			local word words=()
			for word in "${@:2}"; do
				case $word in
				up) words+=(config --format json) ;;
				--build | --wait | --detach) ;;
				*) words+=("$word") ;;
				esac
			done
			"$compose" "${words[@]}" >"$plan"
		}
		rm -f "$plan"
		`
	boxShell(t, clone, standIns+script, deployTool(t, "docker-compose"), strandline)
	var plan struct{ Services map[string]composeService }
	text := strings.ReplaceAll(boxShell(t, clone, "cat plan.json"), "$$", "$")
	require.NoError(t, json.Unmarshal([]byte(text), &plan), text)
	return plan.Services
}

func TestComposeStartsTheTableWriterAloneInEachVariant(t *testing.T) {
	t.Parallel()
	manual := readComposeManual(t)
	for name, c := range map[string]struct {
		steps            []string
		secured, schemas bool
	}{
		"plain":                 {[]string{manual.plain}, false, false},
		"schemas":               {[]string{manual.plain, manual.schemas}, false, true},
		"secured":               {[]string{manual.secured}, true, false},
		"secured, then schemas": {[]string{manual.secured, manual.schemas}, true, true},
		"schemas, then secured": {[]string{manual.plain, manual.schemas, manual.secured}, true, true},
		"each step again":       {[]string{manual.secured, manual.schemas, manual.secured, manual.plain}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			clone := composeClone(t)
			boxShell(t, clone, "mkdir -p terraform/container/security/node-1")
			var cluster map[string]composeService
			for _, step := range c.steps {
				cluster = composePlan(t, clone, "true", step)
			}
			require.NotContains(t, cluster, "table")
			broker := cluster["broker1"].Environment
			require.Equal(t, c.secured, broker["STRANDLINE_COMMAND_CONFIG"] != "")
			require.Equal(t, c.schemas, broker["STRANDLINE_SCHEMA_REGISTRY_LISTENERS"] != "")

			store := cluster["minio"]
			password := store.Environment["MINIO_ROOT_PASSWORD"]
			require.Equal(t, password, broker["STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY"])
			require.Equal(t, c.secured, password != "strandline-trial")
			require.Equal(t, c.secured, len(store.Ports) == 0)

			started := composePlan(t, clone, "true", manual.table)
			require.Len(t, started, 1, "the writer's command can replace no other service")
			for _, variable := range []string{"STRANDLINE_BOOTSTRAP", "STRANDLINE_COMMAND_CONFIG"} {
				require.Equal(t, broker[variable], started["table"].Environment[variable])
			}
			require.Len(t, composePlan(t, clone, "true", earlierTableCommand), 1)
		})
	}
}

func TestSecuredComposeNeedsAPasswordForMinIO(t *testing.T) {
	t.Parallel()
	require.Contains(t, boxShell(t, composeClone(t)+"/terraform/container",
		`! MINIO_ROOT_PASSWORD= "$1" -f compose.yaml -f compose.secure.yaml config`, deployTool(t, "docker-compose")),
		"put a password of your own into .env")
}

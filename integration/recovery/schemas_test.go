package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/integration/kit"
)

func (s *site) registry() *sr.Client {
	client, err := sr.NewClient(sr.URLs(s.Node(1).Ready.Schemas))
	require.NoError(s.t, err)
	return client
}

// register adds a schema that no other call adds, and returns its id.
func (s *site) register(subject string) (id int) {
	s.t.Helper()
	schema := sr.Schema{
		Schema: fmt.Sprintf(`{"type":"record","name":"r","doc":%q,"fields":[{"name":"n","type":"int"}]}`, subject),
	}
	kit.Eventually(s.t, kit.ClusterTimeout, "a registration succeeds", func() bool {
		var err error
		id, err = s.registry().RegisterSchema(s.t.Context(), subject, schema, -1, -1)
		return err == nil
	})
	return id
}

// The last schema never reaches the store. Its id may be in clients' caches and in records.
func TestSchemasOutliveTwoLossesAndNoIDReturns(t *testing.T) {
	t.Parallel()
	dir, set := folderStore(t)
	set["schema.registry.listeners"] = "http://127.0.0.1:0"
	s := startSite(t, 1, set)
	s.create("orders", 1)
	s.register("orders-value")
	_, stderr, code := s.Node(1).CLI(`{"n": 7}`+"\n", "produce", "orders", "--schema", "orders-value")
	require.Zero(t, code, stderr)

	for loss := range 2 {
		s.flush("orders", "_strandline_schemas")
		saved := t.TempDir()
		s.Node(1).Freeze()
		copyFolder(t, dir, saved)
		s.Node(1).Signal(syscall.SIGCONT)
		unsaved := s.register(fmt.Sprint("unsaved-", loss))
		s.KillAll()
		require.NoError(t, os.RemoveAll(dir))
		copyFolder(t, saved, dir)

		s = startSite(t, 1, set)
		_, err := s.registry().SchemaByID(t.Context(), 1)
		refusal := new(sr.ResponseError)
		require.ErrorAs(t, err, &refusal)
		require.Equal(t, 503, refusal.StatusCode, "an id is not unknown before the recovery")
		require.Contains(t, refusal.Message, "strandline tier recover")
		_, err = s.registry().RegisterSchema(t.Context(), "early", sr.Schema{Schema: `"int"`}, -1, -1)
		require.ErrorContains(t, err, "strandline tier recover")

		s.recover("--execute", "--topic", "orders")
		require.JSONEq(t, `{"n":7}`, s.run("consume", "orders", "--decode", "--exit-at-end"))
		require.Greater(t, s.register(fmt.Sprint("later-", loss)), unsaved)
		_, err = s.registry().SchemaByID(t.Context(), unsaved)
		require.ErrorContains(t, err, "not found")
		s.recover("--execute")
		s.run("tier", "resume")
	}
}

func copyFolder(t *testing.T, from, to string) { require.NoError(t, os.CopyFS(to, os.DirFS(from))) }

func TestSchemasFromBeforeTheStoreReachIt(t *testing.T) {
	t.Parallel()
	const key = "remote.store.url"
	_, set := folderStore(t)
	set["schema.registry.listeners"] = "http://127.0.0.1:0"
	s := startSite(t, 1, map[string]string{key: "-", "schema.registry.listeners": "http://127.0.0.1:0"})
	id := s.register("a")
	require.Empty(t, s.tier("_strandline_schemas").Partitions)
	s.Node(1).Set(key, set[key])
	s.Node(1).Restart(false)
	kit.Eventually(t, kit.ClusterTimeout, "the topic is tiered", func() bool {
		return len(s.tier("_strandline_schemas").Partitions) > 0
	})
	s.flush("_strandline_schemas")
	s.Node(1).Stop()

	s = startSite(t, 1, set)
	s.recover("--execute")
	require.Contains(t, s.run("schema", "get", "--id", fmt.Sprint(id)), `"doc"`)
}

func TestAnOlderLogDirectoryFreesNoSchemaID(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, map[string]string{"remote.store.url": "-", "schema.registry.listeners": "http://127.0.0.1:0"})
	node, saved := s.Node(1), t.TempDir()
	logs := filepath.Join(node.Dir, "logs")
	s.register("a")
	node.Stop()
	copyFolder(t, logs, saved)
	node.MustStart()
	lost := s.register("b")
	node.Kill()
	require.NoError(t, os.RemoveAll(logs))
	copyFolder(t, saved, logs)
	node.MustStart()
	require.Greater(t, s.register("c"), lost)
}

// Neither the restored disks nor the store have a trace of the last schema.
func TestRestoringAllDisksFreesNoSchemaID(t *testing.T) {
	t.Parallel()
	dir, set := folderStore(t)
	set["schema.registry.listeners"] = "http://127.0.0.1:0"
	s := startSite(t, 1, set)
	node := s.Node(1)
	s.register("a")
	node.Stop()
	backups := map[string]string{
		dir:                                 t.TempDir(),
		filepath.Join(node.Dir, "logs"):     t.TempDir(),
		filepath.Join(node.Dir, "metadata"): t.TempDir(),
	}
	for folder, saved := range backups {
		copyFolder(t, folder, saved)
	}
	node.MustStart()
	lost := s.register("b")
	require.Equal(t, 2, lost, "an ordinary start skips no ids")
	node.Kill()
	for folder, saved := range backups {
		require.NoError(t, os.RemoveAll(folder))
		copyFolder(t, saved, folder)
	}
	require.NoError(t, os.Remove(filepath.Join(node.Dir, "metadata", "remote-claim.json")))
	node.MustStart()
	require.Greater(t, s.register("c"), lost)
}

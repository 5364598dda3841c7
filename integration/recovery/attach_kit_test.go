package recovery

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
	"strandline/tiering/recovery"
)

// attachedTo returns the settings of brokers that attach to the store of the given settings.
func attachedTo(source map[string]string) map[string]string {
	set := maps.Clone(source)
	set["remote.attach.url"], set["remote.attach.interval.ms"] = source["remote.store.url"], "100"
	delete(set, "remote.store.url")
	delete(set, "remote.recovery.window.ms")
	return set
}

func (s *site) attach(args ...string) (plan recovery.Plan) {
	s.t.Helper()
	require.NoError(s.t,
		json.Unmarshal([]byte(s.run(append([]string{"tier", "attach", "-o", "json"}, args...)...)), &plan))
	return plan
}

// now returns the present for --as-of. Whatever happens after the call is later.
func now(t *testing.T) string {
	at := time.Now().UnixMilli()
	kit.Eventually(t, time.Minute, "the clock moves", func() bool { return time.Now().UnixMilli() > at })
	return fmt.Sprint("@", at)
}

// offsetRange returns the start and end of a partition, or -1 for one that cannot be listed now.
func (s *site) offsetRange(topic string, partition int32) [2]int64 {
	admin := s.admin()
	defer admin.Close()
	starts, _ := admin.ListStartOffsets(s.t.Context(), topic)
	ends, _ := admin.ListEndOffsets(s.t.Context(), topic)
	found := [2]int64{-1, -1}
	for i, listed := range []kadm.ListedOffsets{starts, ends} {
		if o, ok := listed.Lookup(topic, partition); ok && o.Err == nil {
			found[i] = o.Offset
		}
	}
	return found
}

func (s *site) awaitRange(topic string, partition int32, start, end int64) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout,
		fmt.Sprintf("%s-%d has the offsets [%d, %d)", topic, partition, start, end), func() bool {
			return s.offsetRange(topic, partition) == [2]int64{start, end}
		})
}

// stateOf describes every file and folder of a store, so that any change shows.
func stateOf(t *testing.T, dir string) map[string]string {
	state := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			state[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	}))
	return state
}

// refusesToStart requires that a node stops at its start, and says why.
func refusesToStart(t *testing.T, s *kit.Server, code int, text string) {
	t.Helper()
	s.Spawn()
	require.Equal(t, code, s.Wait(kit.ClusterTimeout), s.Log())
	require.Contains(t, s.Log(), text)
}

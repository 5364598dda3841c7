package importer

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/schema/serde"
)

// archive is a source and the registry that mirrors it. It remembers what each id of the source has meant.
type archive struct {
	t              *testing.T
	source, target *memory
	url            string
	mirror         *Mirror
	meanings       map[int]string
}

func newArchive(t *testing.T) *archive {
	a := &archive{t: t, source: newMemory(t, ""), target: newMemory(t, "old"), meanings: map[int]string{}}
	a.source.do("PUT", "/config", `{"compatibility":"NONE"}`)
	a.url = a.source.serve(func(string) bool { return false })
	a.mirror = NewMirror(a.target.api, nil)
	return a
}

// meaning decodes a record of zero bytes with an id, as a client does that resolves references by subject and version.
func (m *memory) meaning(id int) string {
	client, err := mirrorClient.WithTransport(localTransport{m.api})
	require.NoError(m.t, err)
	_, text, err := serde.New(client).Decode(m.t.Context(), []byte{0, 0, 0, byte(id >> 8), byte(id), 0})
	require.NoError(m.t, err)
	return string(text)
}

// define registers a record that is named after its subject. Its field is an int, or has the type of a reference.
func (a *archive) define(subject, field, referenced string, version int) {
	kind, references := "int", "[]"
	if referenced != "" {
		kind = referenced
		references = fmt.Sprintf(`[{"name":%q,"subject":%[1]q,"version":%d}]`, referenced, version)
	}
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":%q}]}`, subject, field, kind)
	answer := a.source.do("POST", "/subjects/"+subject+"/versions",
		fmt.Sprintf(`{"schema":%q,"references":%s}`, text, references))
	var registered struct{ ID int }
	require.NoError(a.t, json.Unmarshal([]byte(answer), &registered))
	require.NotZero(a.t, registered.ID, answer)
	a.meanings[registered.ID] = a.source.meaning(registered.ID)
}

func (a *archive) add(subject string, fields ...string) {
	for _, field := range fields {
		a.define(subject, field, "", 0)
	}
}

func (m *memory) latestID(subject string) int {
	var latest struct{ ID int }
	require.NoError(m.t, json.Unmarshal([]byte(m.do("GET", "/subjects/"+subject+"/versions/latest", "")), &latest))
	return latest.ID
}

// round copies, and checks that every id still has its meaning. A mirror that starts anew must then change nothing.
func (a *archive) round() {
	a.t.Helper()
	var copied string
	for _, mirror := range []*Mirror{a.mirror, NewMirror(a.target.api, nil)} {
		refused, err := mirror.Copy(a.t.Context(), a.url, nil, false, func() {})
		require.NoError(a.t, err)
		require.Empty(a.t, refused)
		if copied == "" {
			copied = a.target.dump()
		}
		require.Equal(a.t, copied, a.target.dump())
	}
	for id, meaning := range a.meanings {
		require.Equal(a.t, meaning, a.target.meaning(id), "id %d", id)
	}
	for _, subject := range a.source.state.Subjects(false) {
		require.Equal(a.t, a.source.latestID(subject), a.target.latestID(subject), "the latest of %s", subject)
	}
}

func TestEveryIDKeepsItsMeaningWhateverTheSourceDeletes(t *testing.T) {
	// Each case begins with the versions 1 to 3 of a, and with r, which refers to the first.
	for name, test := range map[string]func(*archive){
		"soft deletion before the copy": func(a *archive) {
			a.add("b", "one")
			a.source.do("DELETE", "/subjects/b", "")
		},
		"permanent deletion": func(a *archive) { a.source.purge("r"); a.source.purge("a") },
		"other schemas under the same numbers": func(a *archive) {
			a.source.purge("r")
			a.source.purge("a")
			for _, field := range []string{"four", "five", "six", "seven", "eight"} {
				a.add("a", field)
				a.round()
			}
			a.source.do("DELETE", "/subjects/a/versions/1", "")
			a.round()
			require.JSONEq(a.t, "[1,2,3,5,6,7,8]", a.target.do("GET", "/subjects/a/versions", ""))
		},
		"references to a number that is used again": func(a *archive) {
			for _, field := range []string{"four", "five"} {
				a.source.purge("deep")
				a.source.purge("r")
				a.source.purge("a")
				a.add("a", field)
				a.define("r", "f", "a", 1)
				a.define("deep", "f", "r", 1)
				a.round()
			}
		},
		"the latest version returns, after another first one": func(a *archive) {
			a.source.purge("r")
			a.source.purge("a")
			a.add("a", "four", "two", "three")
		},
		"the same schemas in another order": func(a *archive) {
			a.source.purge("r")
			a.source.purge("a")
			a.add("a", "three", "one", "two")
			a.define("r", "f", "a", 2)
		},
		"a soft-deleted version returns": func(a *archive) {
			a.source.do("DELETE", "/subjects/r", "")
			a.round()
			a.source.purge("r")
			a.define("r", "f", "a", 1)
		},
		"a soft-deleted schema becomes the latest": func(a *archive) {
			a.source.do("DELETE", "/subjects/a/versions/2", "")
			a.round()
			a.add("a", "two")
		},
		"only the last number is used again": func(a *archive) {
			a.source.do("DELETE", "/subjects/a/versions/3", "")
			a.source.do("DELETE", "/subjects/a/versions/3?permanent=true", "")
			a.add("a", "four")
		},
		"a number that was never copied is used again": func(a *archive) {
			a.add("b", "one", "two")
			a.source.do("DELETE", "/subjects/b/versions/1", "")
			a.source.do("DELETE", "/subjects/b/versions/1?permanent=true", "")
			delete(a.meanings, 5)
			a.round()
			a.source.purge("b")
			a.add("b", "three")
		},
		"a referrer vanishes, and its reference is soft-deleted": func(a *archive) {
			a.source.purge("r")
			a.source.do("DELETE", "/subjects/a", "")
		},
		"an earlier subject refers to a later version": func(a *archive) {
			a.add("z", "one")
			a.round()
			a.source.purge("z")
			a.add("z", "two", "three")
			a.define("b", "f", "z", 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newArchive(t)
			a.add("a", "one", "two", "three")
			a.define("r", "f", "a", 1)
			a.round()
			test(a)
			a.round()
		})
	}
}

func TestADeletionDuringARoundDoesNotFailIt(t *testing.T) {
	for _, path := range []string{"/subjects/b/versions", "/subjects/b/versions/1"} {
		a := newArchive(t)
		a.add("a", "one")
		a.source.register("b", "int")
		var purged atomic.Bool
		a.url = a.source.serveAfter(func(asked string) {
			if asked == path && !purged.Swap(true) {
				a.source.purge("b")
			}
		})
		a.round()
		require.True(t, purged.Load())
	}
}

// In a large registry, the earlier versions are read again only in turns.
func TestAReferenceIsNeverBoundToAnOutdatedVersion(t *testing.T) {
	a := newArchive(t)
	a.add("a", "one", "two")
	for i := range rereadsPerRead { // which makes two turns
		a.source.do("POST", "/subjects/many/versions",
			fmt.Sprintf(`{"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":%d}"}`, i+1))
	}
	copyOnce := func() string {
		refused, err := a.mirror.Copy(t.Context(), a.url, nil, false, func() {})
		require.NoError(t, err)
		return strings.Join(refused, "\n")
	}
	require.Empty(t, copyOnce())
	a.source.purge("a")
	a.add("a", "three", "two")
	a.define("r", "f", "a", 1)
	require.Contains(t, copyOnce(), "it refers to a version that is not imported", "it is the turn of the even ids")
	require.Empty(t, copyOnce())
	for id, meaning := range a.meanings {
		require.Equal(t, meaning, a.target.meaning(id))
	}
}

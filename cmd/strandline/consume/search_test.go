package consume

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/admin/client"
	"strandline/schema/serde"
)

func searchFor(t *testing.T, text, place string, registry http.HandlerFunc) (*consumeFlags, *strings.Builder) {
	stderr := new(strings.Builder)
	f := &consumeFlags{Flags: &client.Flags{Stderr: stderr}, search: []string{text}, searchIn: place}
	require.NoError(t, f.parseSearch(func(string) bool { return true }))
	server := httptest.NewServer(registry)
	t.Cleanup(server.Close)
	schemas, err := sr.NewClient(sr.URLs(server.URL), sr.HTTPClient(server.Client())) // sr's own waits only 5 s
	require.NoError(t, err)
	f.searcher.codec = serde.New(schemas)
	return f, stderr
}

// keepMatches returns the records that --search finds.
func (f *consumeFlags) keepMatches(ctx context.Context, records []*kgo.Record) (found []*kgo.Record, _ error) {
	for _, r := range records {
		matches, err := f.matches(ctx, r)
		if err != nil {
			return found, err
		}
		if matches {
			found = append(found, r)
		}
	}
	return found, nil
}

// avroSeven is {"n":7} under schema 1.
var avroSeven = []byte{0, 0, 0, 0, 1, 14}

func TestASearchSeesHeadersAndDecodedValues(t *testing.T) {
	registry := func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(
			[]byte(`{"schema":"{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"n\",\"type\":\"int\"}]}"}`),
		)
	}
	for place, want := range map[string]int64{"field": 0, "header": 1} {
		f, _ := searchFor(t, "n=7", place, registry)
		found, err := f.keepMatches(t.Context(), []*kgo.Record{
			{Offset: 0, Value: avroSeven},
			{Offset: 1, Value: []byte(`{"n":8}`), Headers: []kgo.RecordHeader{{Key: "n", Value: []byte("7")}}},
		})
		require.NoError(t, err)
		require.Len(t, found, 1)
		require.Equal(t, want, found[0].Offset)
	}
}

func TestASearchSaysWhenItLacksSchemas(t *testing.T) {
	down := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }
	f, _ := searchFor(t, "n=7", "field", down)
	_, err := f.matches(t.Context(), &kgo.Record{Value: avroSeven})
	require.ErrorContains(t, err, "the search stops")

	f, stderr := searchFor(t, "tea", "", down)
	found, err := f.keepMatches(
		t.Context(),
		[]*kgo.Record{{Value: avroSeven}, {Value: avroSeven}, {Value: []byte("tea")}},
	)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, 1, strings.Count(stderr.String(), "only the records' bytes"))
}

func TestASearchSaysWhenItCannotReadKeys(t *testing.T) {
	down := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }
	integer := &kgo.Record{Partition: 2, Offset: 5, Key: []byte{0, 0, 0, 7}}
	f, _ := searchFor(t, "7", "exact", down)
	_, err := f.matches(t.Context(), integer)
	require.ErrorContains(t, err, "stops at partition 2 offset 5: no schema decodes the binary key '00 00 00 07'")

	f, _ = searchFor(t, "7", "exact", down)
	_, err = f.matches(t.Context(), &kgo.Record{Key: avroSeven})
	require.ErrorContains(t, err, "the search stops, because the schema")

	for _, place := range []string{"key", ""} {
		f, stderr := searchFor(t, "7", place, down)
		found, err := f.keepMatches(t.Context(), []*kgo.Record{integer, integer})
		require.NoError(t, err)
		require.Empty(t, found)
		require.Equal(t, 1, strings.Count(stderr.String(), "binary key"))
		require.ErrorContains(t, f.finishSearch(t.Context(), nil), "found nothing")
	}
}

func TestASearchFailsIfTheRegistryLacksASchema(t *testing.T) {
	lacks := func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, _ = w.Write([]byte(`{"error_code":40403,"message":"Schema not found"}`))
	}
	asLongAsAnInteger := []byte{0, 0, 0, 0, 1, 0xe0, 0xc5, 0x08}
	for _, value := range [][]byte{avroSeven, asLongAsAnInteger} {
		f, stderr := searchFor(t, "n=7", "field", lacks)
		found, err := f.keepMatches(t.Context(), []*kgo.Record{{Value: value}, {Value: value}, {Value: []byte(`{"n":7}`)}})
		require.NoError(t, err)
		require.Len(t, found, 1)
		require.Equal(t, 1, strings.Count(stderr.String(), "warning"))
		require.ErrorContains(t, f.finishSearch(t.Context(), nil), "no schema 1")
	}

	f, _ := searchFor(t, "n=7", "field", lacks)
	f.group = "g"
	_, err := f.matches(t.Context(), &kgo.Record{Value: avroSeven})
	require.ErrorContains(t, err, "the search stops", "a group must not commit the record")

	f, _ = searchFor(t, "7", "", lacks)
	_, err = f.matches(t.Context(), &kgo.Record{Value: avroSeven})
	require.NoError(t, err)
	require.ErrorContains(t, f.finishSearch(t.Context(), nil), "found nothing")
}

func TestTheWarningOfAnAbsentFieldSaysWhichRecordsLackIt(t *testing.T) {
	records := []*kgo.Record{{Value: []byte(`{"state":"open"}`)}, {Value: []byte(`{"state":"paid","total":5}`)}}
	for want, conditions := range map[string][]string{
		"no searched record has a value in the field sum":                                   {"sum=5"},
		"no searched record that meets the other conditions has a value in the field total": {"state=open", "total=5"},
	} {
		stderr := new(strings.Builder)
		f := &consumeFlags{Flags: &client.Flags{Stderr: stderr}, search: conditions, searchIn: "field"}
		require.NoError(t, f.parseSearch(func(string) bool { return true }))
		_, err := f.keepMatches(t.Context(), records)
		require.NoError(t, f.finishSearch(t.Context(), err))
		require.Contains(t, stderr.String(), want)
	}
}

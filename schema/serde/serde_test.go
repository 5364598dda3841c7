package serde

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
)

// fakeRegistry answers from responses, or with status if that is set.
type fakeRegistry struct {
	responses        map[string]string
	status, requests int
}

func (f *fakeRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	f.requests++
	w := httptest.NewRecorder()
	body, found := f.responses[r.URL.RequestURI()]
	switch {
	case f.status != 0:
		w.WriteHeader(f.status)
	case !found:
		w.WriteHeader(http.StatusNotFound)
		body = `{"error_code":40403}`
		fallthrough
	default:
		_, _ = w.WriteString(body)
	}
	return w.Result(), nil
}

func newCodec(t *testing.T) (*Codec, *fakeRegistry) {
	const user = `"schema":"[\"null\",\"E\"]","references":[{"name":"E","subject":"e","version":1}]}`
	f := &fakeRegistry{responses: map[string]string{
		"/schemas/ids/1":                         "{" + user,
		"/subjects/a:b/versions/latest":          `{"id":1,"version":4,` + user,
		"/subjects/e/versions/1?deleted=true":    `{"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}"}`,
		"/schemas/ids/2":                         `{"schema":"\"L\"","references":[{"name":"L","subject":"loop","version":1}]}`,
		"/subjects/loop/versions/1?deleted=true": `{"schema":"\"L\"","references":[{"name":"L","subject":"loop","version":1}]}`,
		"/schemas/ids/3":                         `{"schema":"\"G\"","references":[{"name":"G","subject":"gone","version":1}]}`,
	}}
	registry, err := sr.NewClient(sr.HTTPClient(&http.Client{Transport: f}))
	require.NoError(t, err)
	return New(registry), f
}

func TestEncodeAndDecode(t *testing.T) {
	c, f := newCodec(t)
	e, err := c.Encoder(t.Context(), "a:b", "")
	require.NoError(t, err)
	data, err := e.Encode([]byte(`"A"`))
	require.NoError(t, err)
	require.Equal(t, []byte{0, 0, 0, 0, 1, 2, 0}, data)
	for text, hint := range map[string]bool{"A": true, "B": false, `"B"`: false, `{"E"`: false} {
		_, err := e.Encode([]byte(text))
		require.Error(t, err)
		require.Equal(t, hint, strings.Contains(err.Error(), "double quotes"), text)
	}
	for _, f.status = range []int{0, http.StatusBadGateway} { // a known id needs no registry
		id, text, err := c.Decode(t.Context(), data)
		require.NoError(t, err)
		require.Equal(t, 1, id)
		require.Equal(t, `"A"`, string(text))
	}
}

func TestBadRecordsDifferFromAnUnavailableRegistry(t *testing.T) {
	for data, want := range map[string]string{
		"text":                     "does not start with",
		"\x00\xff\x00\x00\x00":     "does not start with",
		"\x00\x00\x00\x00\x01\x09": "does not fit schema 1",
		"\x00\x00\x00\x00\x02":     "schema 2",
		"\x00\x00\x00\x00\x03":     `subject "gone"`,
		"\x00\x00\x00\x00\x09":     "no schema 9",
	} {
		c, _ := newCodec(t)
		_, _, err := c.Decode(t.Context(), []byte(data))
		require.ErrorContains(t, err, want)
		require.False(t, errors.As(err, new(*UnavailableError)), want)
	}
	for _, status := range []int{
		http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusTooManyRequests,
		http.StatusServiceUnavailable,
	} {
		c, f := newCodec(t)
		f.status = status
		_, err := c.Schema(t.Context(), 1)
		require.ErrorAs(t, err, new(*UnavailableError), status)
	}
}

func TestFailuresAreRememberedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, f := newCodec(t)
		for _, f.status = range []int{0, http.StatusBadGateway} {
			before := f.requests
			for range 3 {
				_, err := c.Schema(t.Context(), 9)
				require.Error(t, err)
			}
			require.Equal(t, before+1, f.requests)
			time.Sleep(cachedFailureTTL)
		}
		f.status, f.responses["/schemas/ids/9"] = 0, f.responses["/schemas/ids/1"]
		_, err := c.Schema(t.Context(), 9)
		require.NoError(t, err)
	})
}

func TestCacheIsBounded(t *testing.T) {
	c := New(nil)
	for id := range 3 * cachedFailuresMax {
		c.storeInCache(id, cachedSchema{bytes: cacheEntryOverheadBytes}, nil, 0)
		c.storeInCache(-id, cachedSchema{}, ErrNotFramed, 0)
	}
	require.Len(t, c.schemas, schemaCacheBytesMax/cacheEntryOverheadBytes)
	require.LessOrEqual(t, len(c.failures), cachedFailuresMax)
}

func TestSplitVersion(t *testing.T) {
	for text, version := range map[string]int{
		"a":           LatestVersion,
		"a|:2":        2,
		"a:b|:latest": LatestVersion,
		":.ctx:a":     LatestVersion,
		":1":          LatestVersion,
		"a:-1":        LatestVersion,
	} {
		want, _, _ := strings.Cut(text, "|")
		subject, got := SplitVersion(strings.ReplaceAll(text, "|", ""))
		require.Equal(t, want, subject)
		require.Equal(t, version, got, text)
	}
}

func TestANumberWaitsOnlyForAnOutage(t *testing.T) {
	const number = "\x00\x00\x00\x00\x01\x31\x2d\x01"
	for status, waits := range map[int]bool{
		0:                             false,
		http.StatusForbidden:          false,
		http.StatusUnauthorized:       true,
		http.StatusServiceUnavailable: true,
	} {
		c, f := newCodec(t)
		f.status = status
		_, _, err := c.Decode(t.Context(), []byte{0, 0, 0, 0, 0, 1, 2, 3})
		require.ErrorIs(t, err, ErrNotFramed)
		_, err = c.SchemaOf(t.Context(), []byte(number))
		require.Equal(t, waits, errors.As(err, new(*UnavailableError)), status)
		if !waits {
			require.ErrorContains(t, err, "the number 20000001")
		}
		_, err = c.SchemaOf(t.Context(), []byte(number+"x"))
		require.Equal(t, status != 0, errors.As(err, new(*UnavailableError)), "a longer record also waits for the right")
	}
}

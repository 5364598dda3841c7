package status

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/security/authorizer"
	"strandline/metadata/image"
)

// lone is the metadata of a lone broker without topics.
type lone struct{ Metadata }

func (lone) ClusterID() string   { return "c" }
func (lone) Image() *image.Image { return image.Empty() }
func (lone) Waiting() string     { return "" }

func TestEndpointsAnswerWithHTTPStatuses(t *testing.T) {
	serving := false
	r := &Reporter{Meta: lone{}, Serving: func() bool { return serving }}
	get := func(path, query string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		r.Handlers()[path].ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+query, nil))
		return w
	}
	w := get(report.TopicPath, "?topic=t")
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	require.Equal(t, "the broker is not ready: the broker is starting or stopping\n", w.Body.String())
	require.Empty(t, w.Header().Get(report.ClusterIDHeader))

	serving = true
	w = get(report.TopicPath, "?topic=t")
	require.Equal(t, http.StatusNotFound, w.Code)
	require.Equal(t, "c", w.Header().Get(report.ClusterIDHeader))
	require.Equal(t, http.StatusNotFound, get(report.TopicPath, "").Code)
	require.Equal(t, http.StatusInternalServerError, get(report.SegmentsPath, "").Code, "the node runs no broker")
}

func TestALoneBrokerOffersClientsItsStatuses(t *testing.T) {
	r := &Reporter{Meta: lone{}, Serving: func() bool { return false }}
	require.NotNil(t, r.ResponseForClient(t.Context(), authorizer.Rights{}, report.TierPath))
	require.Nil(t, r.ResponseForClient(t.Context(), authorizer.Rights{}, "/other"))
	var response report.StatusResponse
	require.NoError(t,
		json.Unmarshal(r.ResponseForClient(t.Context(), authorizer.Rights{}, report.ClusterPath), &response))
	require.Equal(t, http.StatusServiceUnavailable, response.Status)
}

func TestTheAdminListenerLacksWhatDependsOnTheCaller(t *testing.T) {
	handlers := new(Reporter).Handlers()
	require.Contains(t, handlers, report.ClusterPath)
	require.Contains(t, handlers, report.TierPath)
	require.NotContains(t, handlers, report.WhoamiPath)
	require.NotContains(t, handlers, report.PrepareTrimPath)
}

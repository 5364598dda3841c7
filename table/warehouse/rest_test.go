package warehouse

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// table/rules T3, T4 and T6: a commit names its parent and is sent once. Only a refusal stops the table.
func TestWhatACatalogsAnswerToACommitMeans(t *testing.T) {
	base := newTable(t)
	base.must(base.add())
	for name, c := range map[string]struct {
		status                       int
		moved, conflict, stop, login bool
	}{
		"conflict":                     {status: http.StatusConflict, conflict: true},
		"refused":                      {status: http.StatusBadRequest, stop: true},
		"refused after another commit": {status: http.StatusBadRequest, moved: true, conflict: true},
		"forbidden":                    {status: http.StatusForbidden, login: true},
		"outcome unknown":              {status: http.StatusInternalServerError},
		"unavailable":                  {status: http.StatusServiceUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			commits := make(chan string, 10)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				assert.Empty(t, r.Header.Values(delegationHeader))
				switch {
				case r.Method == http.MethodPost:
					var body struct{ Requirements json.RawMessage }
					assert.NoError(t, json.NewDecoder(r.Body).Decode(&body))
					commits <- string(body.Requirements)
					w.WriteHeader(c.status)
					fmt.Fprintf(w, `{"error":{"message":"no","type":"Exception","code":%d}}`, c.status)
				case path.Base(r.URL.Path) == "config":
					fmt.Fprint(w, `{"defaults":{},"overrides":{}}`)
				default:
					location := base.metaURL
					if c.moved && len(commits) > 0 {
						location += ".next"
					}
					assert.NoError(t,
						json.NewEncoder(w).Encode(map[string]any{"metadata-location": location, "metadata": base.meta}))
				}
			}))
			defer server.Close()
			w := openTable(t, Warehouse{
				Store:   base.files.Store,
				Catalog: map[string]string{"uri": server.URL},
				Timeout: time.Hour,
			})
			err := w.SetPlainSchema(t.Context(), "{}")
			require.Error(t, err)
			require.Equal(t, []bool{c.conflict, c.stop, c.login}, []bool{
				errors.Is(err, ErrConflict), stops(err), LoginRefused(err),
			}, err)
			require.Len(t, commits, 1)
			require.JSONEq(t, fmt.Sprintf(
				`[{"type":"assert-table-uuid","uuid":%q},{"type":"assert-ref-snapshot-id","ref":"main","snapshot-id":%d}]`,
				base.meta.TableUUID(), base.meta.CurrentSnapshot().SnapshotID), <-commits)
		})
	}
}

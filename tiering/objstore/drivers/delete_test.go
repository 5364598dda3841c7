package drivers_test

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// reluctant decides the deletions of a mock. It throttles "busy" once, and always refuses "held" and "odd".
type reluctant struct {
	mu    sync.Mutex
	tries map[string]int
}

// try returns the status and the S3 code of a deletion.
func (re *reluctant) try(key string) (status int, code string) {
	re.mu.Lock()
	defer re.mu.Unlock()
	re.tries[key]++
	switch {
	case key == "held":
		return http.StatusForbidden, "AccessDenied"
	case key == "odd":
		return http.StatusBadRequest, "InvalidArgument"
	case key == "busy" && re.tries[key] == 1:
		return http.StatusTooManyRequests, "SlowDown"
	}
	return http.StatusNoContent, ""
}

func (re *reluctant) serveS3(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodDelete {
		answer(re.try(path.Base(r.URL.Path)))(w, r)
		return
	}
	var request struct {
		Keys []string `xml:"Object>Key"`
	}
	if err := xml.NewDecoder(r.Body).Decode(&request); err != nil {
		answer(http.StatusBadRequest, "MalformedXML")(w, r)
		return
	}
	var results strings.Builder
	for _, key := range request.Keys {
		if _, code := re.try(key); code != "" {
			fmt.Fprintf(&results, "<Error><Key>%s</Key><Code>%s</Code></Error>", key, code)
		} else {
			fmt.Fprintf(&results, "<Deleted><Key>%s</Key></Deleted>", key)
		}
	}
	page(http.StatusOK, "<DeleteResult>"+results.String()+"</DeleteResult>")(w, r)
}

func TestAFailedDeleteTellsWhichKeysAreGone(t *testing.T) {
	opens := map[string]func(*testing.T, *reluctant) objstore.Store{
		"gcs": func(t *testing.T, s *reluctant) objstore.Store {
			return mockGCS(t, func(w http.ResponseWriter, r *http.Request) {
				status, code := s.try(path.Base(r.URL.Path))
				googleError(status, code, code)(w, r)
			})
		},
		"azure": func(t *testing.T, s *reluctant) objstore.Store {
			return mockAzure(t, func(w http.ResponseWriter, r *http.Request) {
				if status, code := s.try(path.Base(r.URL.Path)); code != "" {
					azureError(status, code)(w, r)
				} else {
					azureResponse(http.StatusAccepted, "")(w, r)
				}
			})
		},
	}
	for _, d := range both {
		opens[d.name] = func(t *testing.T, s *reluctant) objstore.Store {
			cfg, _ := stub(t, s.serveS3)
			return d.open(t, cfg)
		}
		opens[d.name+" denies the whole batch"] = func(t *testing.T, s *reluctant) objstore.Store {
			cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					answer(http.StatusForbidden, "AccessDenied")(w, r)
				} else {
					s.serveS3(w, r)
				}
			})
			return d.open(t, cfg)
		}
	}
	for name, open := range opens {
		t.Run(name, func(t *testing.T) {
			s := &reluctant{tries: map[string]int{}}
			guard := objstore.NewGuard(open(t, s), objstore.GuardConfig{BackoffMin: time.Millisecond})
			keys := []string{"held", "a", "busy", "odd", "b"}
			err := guard.Delete(t.Context(), keys...)
			require.True(t, objstore.IsRefusal(err), "%v", err)
			require.ElementsMatch(t, []string{"a", "busy", "b"}, objstore.DeletedKeys(keys, err))
			require.Equal(t, 1, s.tries["a"])
			require.Equal(t, 1, s.tries["held"])
			require.Equal(t, 2, s.tries["busy"])
		})
	}
}

package drivers_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

func TestARefusedListingNamesADirectoryBucketAndNoChecksum(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		for name, isDirectory := range map[string]bool{"events--use1-az4--x-s3": true, "events": false} {
			cfg, _ := stub(t, nil)
			cfg.Bucket = name
			// The AWS SDK puts a directory bucket's name into the host name, which must not be resolved.
			cfg.Transport = handlerTransport(answer(http.StatusNotImplemented, "NotSupported"))
			g := objstore.NewGuard(d.open(t, cfg), objstore.GuardConfig{})
			var refusal error
			for _, refusal = range g.List(t.Context(), "a/", "a/b") {
				require.ErrorIs(t, refusal, objstore.ErrInvalid)
			}
			require.Error(t, refusal)
			require.NotContains(t, refusal.Error(), "checksum")
			require.Equal(t, isDirectory, strings.Contains(objstore.Remedy(refusal), "directory bucket"), refusal)
			require.Equal(t, isDirectory, len(g.Traits().Warnings) == 1)
		}
	})
}

// R2 buckets give each upload a version id, keep no versions, and do not let their versioning be read.
func TestOnlyTheVersionIDOfAReadProvesVersions(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		for method, warning := range map[string]string{http.MethodPut: "", http.MethodGet: "keeps versions"} {
			cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Has("versioning") {
					answer(http.StatusForbidden, "AccessDenied")(w, r)
					return
				}
				if r.Method == method {
					w.Header().Set("X-Amz-Version-Id", "7")
				}
				w.Header().Set("ETag", `"1"`)
				if r.Method == http.MethodGet {
					http.ServeContent(w, r, "", time.Now(), strings.NewReader("{}"))
				} else if r.Header.Get("If-None-Match") != "" {
					answer(http.StatusPreconditionFailed, "PreconditionFailed")(w, r)
				}
			})
			cfg.Checksum = "none"
			g := objstore.NewGuard(d.open(t, cfg), objstore.GuardConfig{})
			_, err := g.Put(t.Context(), "k", objstore.NewBytesBody([]byte("{}")), objstore.PutOptions{})
			require.NoError(t, err)
			require.NoError(t, g.InspectWith(t.Context(), "k"))
			requireWarning(t, g, warning)
		}
	})
}

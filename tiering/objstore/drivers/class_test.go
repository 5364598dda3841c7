package drivers_test

import (
	"bytes"
	"net/http"
	"net/http/httputil"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// openWithClass opens a driver with a storage class, on a stub.
func openWithClass(t *testing.T, name, class string, handler http.HandlerFunc) objstore.Store {
	cfg, _ := stub(t, handler)
	cfg.StorageClass, cfg.PartBytes = class, httpstore.MinPartBytes
	for _, d := range both {
		if d.name == name {
			return d.open(t, cfg)
		}
	}
	if name == "google" {
		return openGCS(t, cfg)
	}
	cfg.Bucket, cfg.AccessKeyID, cfg.SecretAccessKey = "acme/logs", "acme", "a2V5"
	return openAzure(t, cfg)
}

func TestTheClassIsSentOnlyOnRequest(t *testing.T) {
	const class = "THE_CLASS"
	for _, name := range []string{"aws", "minio", "google", "azure"} {
		for _, content := range [][]byte{[]byte("small"), twoParts} {
			for _, asked := range []bool{false, true} {
				var reached, sent atomic.Bool
				s := openWithClass(t, name, class, func(w http.ResponseWriter, r *http.Request) {
					request, _ := httputil.DumpRequest(r, true)
					if r.URL.Query().Has("blockid") { // Azure gets the class after the parts
						azureResponse(http.StatusCreated, "")(w, r)
						return
					}
					reached.Store(true)
					if bytes.Contains(request, []byte(class)) {
						sent.Store(true)
					}
					answer(http.StatusForbidden, "AccessDenied")(w, r)
				})
				_, err := s.Put(t.Context(), "k", objstore.NewBytesBody(content), objstore.PutOptions{ConfiguredClass: asked})
				require.True(t, reached.Load(), "%s, %d bytes: %v", name, len(content), err)
				require.Equal(t, asked, sent.Load(), "%s, %d bytes", name, len(content))
			}
		}
	}
}

func TestOnlyAClassThatNeedsARestoreGetsAWarning(t *testing.T) {
	s3Classes := map[string]bool{
		"STANDARD_IA":         false,
		"ONEZONE_IA":          false,
		"INTELLIGENT_TIERING": false,
		"GLACIER_IR":          false,
		"GLACIER":             true,
		"DEEP_ARCHIVE":        true,
	}
	for name, classes := range map[string]map[string]bool{
		"aws": s3Classes, "minio": s3Classes,
		"google": {"NEARLINE": false, "COLDLINE": false, "ARCHIVE": false},
		"azure":  {"Cool": false, "Cold": false, "Archive": true},
	} {
		for class, needsRestore := range classes {
			want := ""
			if needsRestore {
				want = class + " archives objects"
			}
			requireWarning(t, objstore.NewGuard(openWithClass(t, name, class, http.NotFound), objstore.GuardConfig{}), want)
		}
	}
}

// Google changes the field "updated" when a lifecycle rule moves an object. The recovery window counts from Modified.
func TestAnObjectThatGoogleHasMovedKeepsItsAge(t *testing.T) {
	const moved = `{"kind":"storage#object","name":"k","storageClass":"COLDLINE","timeCreated":"2020-01-01T00:00:00Z","updated":"2020-02-01T00:00:00Z"}`
	written := time.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC)
	info, err := mockGCS(t, page(200, moved)).Head(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, written, info.Modified)

	var listed []time.Time
	for info, err := range mockGCS(t, page(200, `{"kind":"storage#objects","items":[`+moved+`]}`)).List(t.Context(), "",
		"") {
		require.NoError(t, err)
		listed = append(listed, info.Modified)
	}
	require.Equal(t, []time.Time{written}, listed)
}

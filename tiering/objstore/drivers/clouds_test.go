package drivers_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/azure"
	"strandline/tiering/objstore/gcs"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/objstoretest"
)

// cloudOpener opens Google's or Azure's driver. It gives the driver no credentials to look for.
type cloudOpener func(*testing.T, httpstore.Config) objstore.Store

func openGCS(t *testing.T, cfg httpstore.Config) objstore.Store {
	cfg.AccessKeyID, cfg.SecretAccessKey = "", ""
	s, err := gcs.Open(cfg, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func openAzure(t *testing.T, cfg httpstore.Config) objstore.Store {
	s, err := azure.Open(cfg, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func mockGCS(t *testing.T, handler http.HandlerFunc) objstore.Store {
	cfg, _ := stub(t, handler)
	return openGCS(t, cfg)
}

func mockAzure(t *testing.T, handler http.HandlerFunc) objstore.Store {
	cfg, _ := stub(t, handler)
	cfg.Bucket, cfg.AccessKeyID, cfg.SecretAccessKey = "acme/logs", "acme", "a2V5"
	cfg.Endpoint += "/acme"
	return openAzure(t, cfg)
}

func googleError(status int, reason, message string) http.HandlerFunc {
	return page(status,
		fmt.Sprintf(`{"error":{"code":%d,"message":%q,"errors":[{"reason":%q}]}}`, status, message, reason))
}

func azureResponse(status int, body string, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Ms-Request-Id", "1")
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		page(status, body)(w, r)
	}
}

func azureError(status int, code string) http.HandlerFunc {
	return azureResponse(status, "<Error><Code>"+code+"</Code><Message>refused\nRequestId:1</Message></Error>",
		"X-Ms-Error-Code", code)
}

func putBytes(t *testing.T, s objstore.Store, key string, content []byte) error {
	_, err := s.Put(t.Context(), key, objstore.NewBytesBody(content), objstore.PutOptions{})
	return err
}

func listKeys(t *testing.T, s objstore.Store, after string) (keys []string, _ error) {
	for info, err := range s.List(t.Context(), "", after) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, info.Key)
	}
	return keys, nil
}

func TestOnFakeGCS(t *testing.T) {
	t.Parallel()
	onEmulator(t, objstoretest.StartFakeGCS(t), openGCS)
}

func TestOnAzurite(t *testing.T) {
	t.Parallel()
	e := objstoretest.StartAzurite(t)
	onEmulator(t, e, openAzure)
	t.Run("AWrongSettingIsNamed", func(t *testing.T) {
		wrongKey, wrongClass := e.Config, e.Config
		wrongKey.SecretAccessKey, wrongClass.StorageClass = "a2V5", "STANDARD_IA"
		require.ErrorContains(t, putBytes(t, openAzure(t, wrongKey), "refused", []byte("a")),
			"remote.store.secret.access.key")
		_, err := openAzure(t, wrongClass).Put(t.Context(), "refused", objstore.NewBytesBody([]byte("a")),
			objstore.PutOptions{ConfiguredClass: true})
		require.ErrorContains(t, err, "remote.store.storage.class")
	})
}

func onEmulator(t *testing.T, e *objstoretest.Emulator, open cloudOpener) {
	newConfig := func(t *testing.T) httpstore.Config {
		cfg := e.Config
		cfg.Prefix, cfg.PartBytes, cfg.PageKeys = t.Name(), httpstore.MinPartBytes, 20
		return cfg
	}
	objstoretest.Run(t, objstoretest.Options{Large: httpstore.MinPartBytes, Many: 70}, func(t *testing.T) objstore.Store {
		return open(t, newConfig(t))
	})
	t.Run("MissingBucket", func(t *testing.T) {
		cfg := newConfig(t)
		cfg.Bucket += "-missing"
		require.ErrorIs(t, objstore.Probe(t.Context(), open(t, cfg)), objstore.ErrNoBucket)
	})
	throughProxy := func(t *testing.T, onWrite rule) *objstore.Guard {
		cfg, proxy := newConfig(t), objstoretest.NewProxy(t, e.Config.Endpoint)
		cfg.Endpoint, cfg.KMSKeyID = proxy.URL, "ours"
		proxy.SetFault(func(r *http.Request) *objstoretest.Fault {
			if r.Method != http.MethodPut && r.Method != http.MethodPost {
				return nil
			}
			return onWrite(r)
		})
		return objstore.NewGuard(open(t, cfg), objstore.GuardConfig{BackoffMin: time.Millisecond})
	}
	t.Run("EveryWriteNamesTheKeyAndSurvivesALostResponse", func(t *testing.T) {
		seen := map[string]bool{}
		work(t, throughProxy(t, func(r *http.Request) *objstoretest.Fault {
			if r.URL.Query().Get("kmsKeyName")+r.Header.Get("X-Ms-Encryption-Scope") != "ours" {
				t.Errorf("%s names no key", r.URL)
			}
			first := !seen[r.URL.String()]
			seen[r.URL.String()] = true
			return &objstoretest.Fault{Drop: first, AfterEffect: true}
		}), 100, len(twoParts))
	})
	t.Run("DamageInTransitIsRefused", func(t *testing.T) {
		g := throughProxy(t, func(r *http.Request) *objstoretest.Fault {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte("intact"), []byte("broken"))))
			return nil
		})
		require.Error(t, putBytes(t, g, "damaged", []byte("intact")))
		_, err := g.Head(t.Context(), "damaged")
		require.ErrorIs(t, err, objstore.ErrNotFound)
	})
}

func TestCloudErrorsHaveTheirClass(t *testing.T) {
	for i, c := range []struct {
		store objstore.Store
		want  error
	}{
		{mockGCS(t, googleError(429, "rateLimitExceeded", "")), objstore.ErrThrottled},
		{mockGCS(t, googleError(500, "backendError", "")), objstore.ErrUnavailable},
		{mockGCS(t, googleError(403, "forbidden", "")), objstore.ErrAccess},
		{mockGCS(t, googleError(403, "forbidden", "Permission denied on Cloud KMS key.")), objstore.ErrEncryptionKey},
		{mockGCS(t, googleError(400, "cloudKmsDisabledKey", "")), objstore.ErrEncryptionKey},
		{mockGCS(t, googleError(404, "notFound", "The specified bucket does not exist.")), objstore.ErrNoBucket},
		{mockGCS(t, googleError(412, "orgPolicyConstraintFailed", "")), objstore.ErrInvalid},
		{mockAzure(t, azureError(503, "ServerBusy")), objstore.ErrThrottled},
		{mockAzure(t, azureError(500, "OperationTimedOut")), objstore.ErrUnavailable},
		{mockAzure(t, azureError(403, "AuthorizationPermissionMismatch")), objstore.ErrAccess},
		{mockAzure(t, azureError(403, "KeyVaultEncryptionKeyNotFound")), objstore.ErrEncryptionKey},
		{mockAzure(t, azureError(409, "BlobArchived")), objstore.ErrArchived},
		{mockAzure(t, azureError(412, "LeaseIdMissing")), objstore.ErrAccess},
		{mockAzure(t, azureError(400, "Md5Mismatch")), objstore.ErrChecksum},
		{mockAzure(t, azureError(404, "ContainerNotFound")), objstore.ErrNoBucket},
	} {
		each(c.store, func(verb objstore.Verb, err error) {
			require.ErrorIs(t, err, c.want, "case %d, %s", i, verb)
			require.NotContains(t, err.Error(), "\n")
		})
	}
}

func TestCloudDriversTakeNoGatewayPageForAResult(t *testing.T) {
	for _, gateway := range []http.HandlerFunc{
		page(200, "<html>"), page(200, "{}"), page(201, ""), page(202, ""), page(404, "no route"),
	} {
		for _, s := range []objstore.Store{mockGCS(t, gateway), mockAzure(t, gateway)} {
			each(s, func(verb objstore.Verb, err error) { require.ErrorIs(t, err, objstore.ErrUnavailable, verb) })
		}
	}
}

func TestCloudListings(t *testing.T) {
	for name, c := range map[string]struct {
		mock                              func(*testing.T, http.HandlerFunc) objstore.Store
		startParameter, tokenParameter    string
		pageFormat, itemFormat, directory string
	}{
		"Google": {
			mockGCS, "startOffset", "pageToken", `{"kind":"storage#objects","items":[%s],"nextPageToken":"%s"}`,
			`{"name":"%s"}`, `{"name":"c/"}`,
		},
		"Azure": {
			mockAzure, "startFrom", "marker",
			"<EnumerationResults><Blobs>%s</Blobs><NextMarker>%s</NextMarker></EnumerationResults>",
			"<Blob><Name>%s</Name></Blob>",
			"<Blob><Name>c</Name><Properties><ResourceType>directory</ResourceType></Properties></Blob>",
		},
	} {
		t.Run(name, func(t *testing.T) {
			pageWith := func(key, next string) string {
				return fmt.Sprintf(c.pageFormat, fmt.Sprintf(c.itemFormat, key), next)
			}
			listEndingWith := func(last string) ([]string, error) {
				pages := map[string]string{
					"":  pageWith("a+ b", "1"),
					"1": fmt.Sprintf(c.pageFormat, "", "2"),
					"2": fmt.Sprintf(c.pageFormat, c.directory, "3"),
					"3": last,
				}
				return listKeys(t, c.mock(t, func(w http.ResponseWriter, r *http.Request) {
					query := r.URL.Query()
					if !query.Has(c.tokenParameter) && strings.TrimSpace(query.Get(c.startParameter)) != "a+ b" {
						t.Errorf("%s lists from the beginning", r.URL)
					}
					azureResponse(200, pages[query.Get(c.tokenParameter)])(w, r)
				}), "a+ b")
			}
			last := pageWith("c/d", "")
			keys, err := listEndingWith(last)
			require.NoError(t, err)
			require.Equal(t, []string{"c/d"}, keys, "the start key, the empty page and the directory are skipped")
			for _, invalid := range []string{"", last[:len(last)-1], pageWith("c/d", "1")} {
				_, err := listEndingWith(invalid)
				require.ErrorIs(t, err, objstore.ErrUnavailable, invalid)
			}
		})
	}
}

func TestCloudsWarnOfKeptObjects(t *testing.T) {
	for want, s := range map[string]objstore.Store{
		"": mockGCS(t,
			page(200, `{"kind":"storage#bucket","softDeletePolicy":{"retentionDurationSeconds":"0"}}`)),
		"restored for 7 days": mockGCS(t,
			page(200, `{"kind":"storage#bucket","softDeletePolicy":{"retentionDurationSeconds":"604800"}}`)),
		"keeps versions":      mockGCS(t, page(200, `{"kind":"storage#bucket","versioning":{"enabled":true}}`)),
		"storage.buckets.get": mockGCS(t, googleError(403, "forbidden", "")),
		"has soft delete": mockAzure(t, azureResponse(200,
			"<StorageServiceProperties><DeleteRetentionPolicy><Enabled>true</Enabled></DeleteRetentionPolicy></StorageServiceProperties>")),
	} {
		require.NoError(t, s.(objstore.Inspector).Inspect(t.Context(), "k", nil, ""))
		requireWarning(t, objstore.NewGuard(s, objstore.GuardConfig{}), want)
	}

	t.Log("an identity without rights on the Azure account learns both settings from responses")
	s := mockAzure(t, func(w http.ResponseWriter, r *http.Request) {
		map[string]http.HandlerFunc{
			http.MethodGet:    azureError(403, "AuthorizationPermissionMismatch"),
			http.MethodPut:    azureResponse(201, "", "X-Ms-Version-Id", "1"),
			http.MethodDelete: azureResponse(202, "", "X-Ms-Delete-Type-Permanent", "false"),
		}[r.Method](w, r)
	}).(*azure.Store)
	require.NoError(t,
		errors.Join(s.Inspect(t.Context(), "k", nil, ""), putBytes(t, s, "k", nil), s.Delete(t.Context(), "k")))
	require.Regexp(t, "soft delete.*keeps versions", s.Traits().Warnings)
}

// handlerTransport serves requests without a socket, so that it works under synctest.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestGoogleGetsOneWriteASecondForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var writes []string
		s := openGCS(t, httpstore.Config{
			Bucket:   "logs",
			Endpoint: "http://127.0.0.1",
			Transport: handlerTransport(func(w http.ResponseWriter, r *http.Request) {
				name := r.URL.Query().Get("name")
				writes = append(writes, fmt.Sprint(name, " ", time.Since(start)))
				fmt.Fprintf(w, `{"kind":"storage#object","name":%q}`, name)
			}),
		})
		for _, key := range []string{"a", "b", "a", "b", "a"} {
			require.NoError(t, putBytes(t, s, key, nil))
		}
		require.Equal(t, []string{"a 0s", "b 0s", "a 1s", "b 1s", "a 2s"}, writes)
	})
}

func TestSegmentsOnGoogleDoNotDelaySmallWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGCS(t, httpstore.Config{
			Bucket:   "logs",
			Endpoint: "http://127.0.0.1",
			Transport: handlerTransport(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Get("name") != "claim" {
					<-r.Context().Done()
				}
				fmt.Fprint(w, `{"kind":"storage#object","name":"claim"}`)
			}),
		})
		g, start := objstore.NewGuard(s, objstore.GuardConfig{}), time.Now()
		for range 40 {
			go func() {
				_, _ = g.Put(t.Context(), "segment", objstore.NewReaderBody(nil, 0, 1<<30), objstore.PutOptions{HasCRC: true})
			}()
		}
		synctest.Wait()
		require.NoError(t, putBytes(t, g, "claim", nil))
		require.Zero(t, time.Since(start))
	})
}

func TestCloudsRefuseCredentialsThatCannotWork(t *testing.T) {
	_, err := gcs.Open(httpstore.Config{Bucket: "logs", AccessKeyID: "id", SecretAccessKey: "secret"}, nil)
	require.ErrorContains(t, err, "takes no remote.store.access.key.id")
	for want, cfg := range map[string]httpstore.Config{
		"the account's name":      {AccessKeyID: "other", SecretAccessKey: "a2V5"},
		"in base64":               {AccessKeyID: "acme", SecretAccessKey: "?"},
		"needs the account's key": {Endpoint: "http://127.0.0.1"},
	} {
		cfg.Bucket = "acme/logs"
		_, err := azure.Open(cfg, nil)
		require.ErrorContains(t, err, want)
	}
}

func TestADownloadWithoutALengthIsRefused(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Transfer-Encoding", "identity") // the server then ends the body by closing the connection
		_, _ = io.WriteString(w, "the first half")
	}))
	defer proxy.Close()
	_, err := openGCS(t, httpstore.Config{Bucket: "bucket", Endpoint: proxy.URL}).Get(t.Context(), "key", 0, -1)
	require.ErrorIs(t, err, objstore.ErrUnavailable)
	require.ErrorContains(t, err, "Content-Length")
}

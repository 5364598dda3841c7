package gcs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// Store is an objstore.Store and objstore.Inspector in a bucket of Google Cloud Storage.
type Store struct {
	*httpstore.Session
	client       *http.Client
	tokens       tokenCache
	recentWrites recentWrites
	warnings     atomic.Value // []string, set by Inspect
	keepsDeleted atomic.Bool
}

// Open makes a client for a bucket. It sends nothing, and credentials is first called by a request. Requests to an
// http:// endpoint, which can only be an emulator, carry no token.
func Open(cfg httpstore.Config, credentials Credentials) (*Store, error) {
	session, err := httpstore.NewSession(cfg, httpstore.Protocol{
		Scheme:        objstore.SchemeGCS,
		Cloud:         "Google",
		CAVariables:   []string{"SSL_CERT_FILE"},
		Checksums:     []string{"crc32c"},
		CheckResponse: checkResponse,
	})
	if err != nil {
		return nil, err
	}
	if cfg.AccessKeyID != "" {
		return nil, session.NewSettingsError(errors.New(
			"gs:// takes no remote.store.access.key.id; remove it and its secret, and use workload identity or GOOGLE_APPLICATION_CREDENTIALS",
		))
	}
	return &Store{Session: session, client: session.NewHTTPClient(), tokens: tokenCache{credentials: credentials}}, nil
}

// object has the fields of the API's object resource that the driver uses.
type object struct {
	Name         string `json:"name"`
	Size         int64  `json:"size,string,omitzero"`
	CRC32C       string `json:"crc32c"`
	ContentType  string `json:"contentType"`
	StorageClass string `json:"storageClass,omitzero"`
	// TimeCreated is when the content was last written. The field "updated" also changes with the metadata.
	TimeCreated time.Time `json:"timeCreated,omitzero"`
}

func (o object) info() objstore.Info {
	crc, hasCRC := httpstore.DecodeCRC(o.CRC32C)
	return objstore.Info{Key: o.Name, Bytes: o.Size, CRC32C: crc, HasCRC: hasCRC, Modified: o.TimeCreated}
}

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if err := s.Check(ctx, objstore.VerbGet, key); err != nil {
		return nil, err
	}
	span, err := s.RangeHeader(key, off, n)
	if err != nil {
		return nil, err
	}
	r := request{
		op:     objstore.VerbGet,
		key:    key,
		method: http.MethodGet,
		path:   "/download" + s.objectPath(key),
		query:  url.Values{"alt": {"media"}},
	}
	if span != "" {
		r.header = http.Header{"Range": {span}}
	}
	resp, err := s.send(ctx, r)
	if failure, _ := errors.AsType[errorResponse](err); failure.status == http.StatusNotFound && !failure.isJSON {
		// A download's 404 looks like a proxy's. The object counts as missing only if its metadata is missing too.
		_, metadataErr := s.readMetadata(ctx, objstore.VerbGet, key)
		err = cmp.Or(metadataErr, err)
	}
	if err != nil {
		return nil, err
	}
	return s.OpenDownload(ctx, key, off, n, resp)
}

// Head implements objstore.Store.
func (s *Store) Head(ctx context.Context, key string) (objstore.Info, error) {
	if err := s.Check(ctx, objstore.VerbHead, key); err != nil {
		return objstore.Info{}, err
	}
	return s.readMetadata(ctx, objstore.VerbHead, key)
}

func (s *Store) readMetadata(ctx context.Context, op objstore.Verb, key string) (objstore.Info, error) {
	var found object
	err := s.call(ctx, request{op: op, key: key, method: http.MethodGet, path: s.objectPath(key)},
		"storage#object", &found)
	return found.info(), err
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	if err := s.Check(ctx, objstore.VerbDelete, keys...); err != nil {
		return err
	}
	return httpstore.DeleteEach(ctx, keys, func(ctx context.Context, key string) error {
		resp, err := s.send(ctx, request{
			op:     objstore.VerbDelete,
			key:    key,
			method: http.MethodDelete,
			path:   s.objectPath(key),
		})
		if err != nil {
			return httpstore.IgnoreNotFound(err)
		}
		defer func() { _ = resp.Body.Close() }()
		// Google answers 204, and fake-gcs-server answers 200 with a JSON null.
		if resp.StatusCode != http.StatusNoContent && string(bytes.TrimSpace(httpstore.PeekBody(resp))) != "null" {
			return s.NewInvalidResponseError(objstore.VerbDelete, key, "it does not confirm the deletion")
		}
		return nil
	})
}

// List implements objstore.Store.
func (s *Store) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return s.ListPages(ctx, prefix, after, func(token string) (objects []objstore.Info, _ string, _ error) {
		query := url.Values{
			"prefix":     {prefix},
			"maxResults": {strconv.Itoa(s.Config.PageKeys)},
			"fields":     {"kind,nextPageToken,items(name,size,timeCreated)"},
		}
		if after != "" {
			// startOffset is inclusive. A space is the lowest character of a valid key, so this skips only after itself.
			query.Set("startOffset", after+" ")
		}
		if token != "" {
			query.Set("pageToken", token)
		}
		var page struct {
			Items         []object
			NextPageToken string
		}
		r := request{op: objstore.VerbList, key: prefix, method: http.MethodGet, path: s.bucketPath() + "/o", query: query}
		err := s.call(ctx, r, "storage#objects", &page)
		for _, o := range page.Items {
			objects = append(objects, objstore.Info{Key: o.Name, Bytes: o.Size, Modified: o.TimeCreated})
		}
		return objects, page.NextPageToken, err
	})
}

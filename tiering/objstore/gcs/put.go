package gcs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"strandline/internal/chans"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// Put implements objstore.Store.
func (s *Store) Put(ctx context.Context, key string, body objstore.Body, o objstore.PutOptions) (objstore.Info, error) {
	if wait := s.recentWrites.timeUntilWritable(key); wait > 0 && !o.IfAbsent {
		chans.Sleep(ctx, wait)
	}
	if err := s.Check(ctx, objstore.VerbPut, key); err != nil {
		return objstore.Info{}, err
	}
	o, err := s.WithCRC(key, body, o)
	if err != nil {
		return objstore.Info{}, err
	}
	content := httpstore.NewReader(body)
	var stored object
	if err := s.call(ctx, s.uploadRequest(key, content, body.Size(), o), "storage#object", &stored); err != nil {
		return objstore.Info{}, s.UploadError(ctx, objstore.VerbPut, key, content, err)
	}
	s.recentWrites.add(key)
	info := stored.info()
	if info.Key != key || info.Bytes != body.Size() || (info.HasCRC && info.CRC32C != o.CRC32C) {
		return objstore.Info{}, s.NewInvalidResponseError(objstore.VerbPut, key,
			"it describes another object than was sent")
	}
	return info, nil
}

// uploadRequest builds a MIME message of two parts: the object's metadata, with the checksum, and its content.
func (s *Store) uploadRequest(key string, content io.Reader, size int64, o objstore.PutOptions) request {
	query := url.Values{"uploadType": {"multipart"}, "name": {key}}
	if o.IfAbsent {
		query.Set("ifGenerationMatch", "0")
	}
	if s.Config.KMSKeyID != "" {
		query.Set("kmsKeyName", s.Config.KMSKeyID)
	}
	contentType, boundary := httpstore.ContentType(o), rand.Text()
	metadata, _ := json.Marshal(object{ // strings always encode
		Name:         key,
		CRC32C:       httpstore.EncodeCRC(o.CRC32C),
		ContentType:  contentType,
		StorageClass: s.StorageClass(o),
	})
	head := fmt.Sprintf(
		"--%s\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n%s\r\n--%s\r\nContent-Type: %s\r\n\r\n", boundary,
		metadata, boundary, contentType)
	tail := "\r\n--" + boundary + "--\r\n"
	return request{
		op:        objstore.VerbPut,
		key:       key,
		method:    http.MethodPost,
		path:      "/upload" + s.bucketPath() + "/o",
		query:     query,
		header:    http.Header{"Content-Type": {"multipart/related; boundary=" + boundary}},
		body:      io.MultiReader(strings.NewReader(head), content, strings.NewReader(tail)),
		bodyBytes: int64(len(head)+len(tail)) + size,
	}
}

// recentWrites remembers the keys that were written within objstore.GCSOverwriteInterval.
type recentWrites struct {
	mu         sync.Mutex
	writableAt map[string]time.Time
}

func (w *recentWrites) add(key string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.writableAt == nil {
		w.writableAt = map[string]time.Time{}
	}
	now := time.Now()
	maps.DeleteFunc(w.writableAt, func(_ string, at time.Time) bool { return at.Before(now) })
	w.writableAt[key] = now.Add(objstore.GCSOverwriteInterval)
}

func (w *recentWrites) timeUntilWritable(key string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Until(w.writableAt[key])
}

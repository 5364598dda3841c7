package distant

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	crcHeader = "X-Amz-Checksum-Crc32c"
	etag      = `"0"`

	pageKeysMax = 1000
)

// object is immutable. Joining parts copies no bytes.
type object struct {
	pieces    [][]byte
	size      int64
	discarded bool
	crc       string // as the client stated it
	modified  time.Time
}

// Entry is an object in a listing.
type Entry struct {
	Key          string
	Size         int64
	LastModified time.Time
}

// List returns the objects with a prefix, in the order of their keys. It is no request.
func (s *Store) List(prefix string) []Entry { return s.listAfter(prefix, "", math.MaxInt) }

func (s *Store) listAfter(prefix, after string, limit int) (entries []Entry) {
	s.mu.Lock()
	objects := s.objects
	s.mu.Unlock()
	for raw, o := range objects.From([]byte(max(prefix, after))) {
		key := string(raw)
		if !strings.HasPrefix(key, prefix) || len(entries) == limit {
			break
		}
		if key != after {
			entries = append(entries, Entry{key, o.size, o.modified})
		}
	}
	return entries
}

// listPage answers a listing. A page's last key is the token for the next.
func (s *Store) listPage(w http.ResponseWriter, query url.Values) {
	size := pageKeysMax
	if asked, err := strconv.Atoi(query.Get("max-keys")); err == nil && asked > 0 {
		size = min(size, asked)
	}
	var page struct {
		Contents              []Entry
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
	}
	after := cmp.Or(query.Get("continuation-token"), query.Get("start-after"))
	page.Contents = s.listAfter(query.Get("prefix"), after, size+1)
	if len(page.Contents) > size {
		page.Contents = page.Contents[:size]
		page.IsTruncated = true
		page.NextContinuationToken = page.Contents[size-1].Key
	}
	s.count(&s.counts.Listed, len(page.Contents))
	answer(w, "ListBucketResult", page)
}

// Put stores an object as if it had been uploaded at some time. It is no request.
func (s *Store) Put(key string, data []byte, modified time.Time) {
	crc := binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.insertLocked(key, &object{
		pieces:   [][]byte{data},
		size:     int64(len(data)),
		crc:      base64.StdEncoding.EncodeToString(crc),
		modified: modified.UTC(),
	})
}

func (s *Store) insertLocked(key string, o *object) {
	edit := s.objects.Edit()
	edit.Insert([]byte(key), o)
	s.objects = edit.Commit()
}

func keyOf(r *http.Request) string {
	return strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/"+Bucket), "/")
}

func (s *Store) serve(w http.ResponseWriter, r *http.Request, body *stream) {
	key, query := keyOf(r), r.URL.Query()
	switch {
	case query.Has("list-type"):
		s.listPage(w, query)
	case query.Has("versioning"):
		answer(w, "VersioningConfiguration", struct{}{})
	case query.Has("uploads") && r.Method == http.MethodGet:
		answer(w, "ListMultipartUploadsResult", struct{}{})
	case query.Has("uploads"):
		answer(w, "InitiateMultipartUploadResult", struct{ UploadId string }{s.begin()})
	case query.Has("delete"):
		var request struct{ Object []struct{ Key string } }
		if decode(w, r, &request) {
			for _, o := range request.Object {
				s.remove(o.Key, "")
			}
			answer(w, "DeleteResult", struct{}{})
		}
	case key == "":
		refuse(w, http.StatusNotImplemented, "NotImplemented")
	case r.Method == http.MethodDelete:
		s.remove(key, query.Get("uploadId"))
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPost:
		s.complete(w, r)
	case r.Method == http.MethodPut:
		s.put(w, r, body)
	default:
		s.get(w, r, body)
	}
}

func answer(w http.ResponseWriter, root string, v any) {
	_ = xml.NewEncoder(w).EncodeElement(v, xml.StartElement{Name: xml.Name{Local: root}}) // fails if the client is gone
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	answer(w, "Error", struct{ Code string }{code})
}

func decode(w http.ResponseWriter, r *http.Request, v any) bool {
	err := xml.NewDecoder(r.Body).Decode(v)
	if err != nil {
		refuse(w, http.StatusBadRequest, "MalformedXML")
	}
	return err == nil
}

// remove deletes an upload if there is an id, and else the object.
func (s *Store) remove(key, uploadID string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if uploadID != "" {
		delete(s.uploads, uploadID)
	} else {
		edit := s.objects.Edit()
		edit.Delete([]byte(key))
		s.objects = edit.Commit()
	}
}

func (s *Store) begin() (id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun++
	id = strconv.Itoa(s.begun)
	s.uploads[id] = map[int]object{}
	return id
}

var scratch = sync.Pool{New: func() any { return new([pieceBytes]byte) }}

// receive reads the body of a PUT.
func (s *Store) receive(r *http.Request, body *stream) (o object, ok bool) {
	s.mu.Lock()
	o = object{
		size:      r.ContentLength,
		discarded: s.keepUpTo > 0 && r.ContentLength > s.keepUpTo,
		crc:       r.Header.Get(crcHeader),
	}
	s.mu.Unlock()
	buffer := scratch.Get().(*[pieceBytes]byte)
	defer scratch.Put(buffer)
	for left := o.size; left > 0; left -= pieceBytes {
		piece := buffer[:min(left, pieceBytes)]
		if _, err := io.ReadFull(r.Body, piece); err != nil || !body.pass(len(piece)) {
			return o, false
		}
		s.count(&s.counts.Uploaded, len(piece))
		if !o.discarded {
			o.pieces = append(o.pieces, slices.Clone(piece))
		}
	}
	return o, o.size >= 0
}

// put stores an object or a part.
func (s *Store) put(w http.ResponseWriter, r *http.Request, body *stream) {
	o, ok := s.receive(r, body)
	if !ok {
		refuse(w, http.StatusBadRequest, "IncompleteBody")
		return
	}
	w.Header().Set("ETag", etag)
	w.Header().Set(crcHeader, o.crc)
	s.mu.Lock()
	defer s.mu.Unlock()
	query := r.URL.Query()
	parts, begun := s.uploads[query.Get("uploadId")]
	switch number, err := strconv.Atoi(query.Get("partNumber")); {
	case !query.Has("uploadId"):
		s.publish(w, r, o)
	case !begun || err != nil:
		refuse(w, http.StatusNotFound, "NoSuchUpload")
	default:
		parts[number] = o
	}
}

func (s *Store) complete(w http.ResponseWriter, r *http.Request) {
	var request struct{ Part []struct{ PartNumber int } }
	if !decode(w, r, &request) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	id, whole := r.URL.Query().Get("uploadId"), object{crc: r.Header.Get(crcHeader)}
	for _, p := range request.Part {
		part, ok := s.uploads[id][p.PartNumber]
		if !ok {
			refuse(w, http.StatusBadRequest, "InvalidPart")
			return
		}
		whole.pieces = append(whole.pieces, part.pieces...)
		whole.size += part.size
		whole.discarded = whole.discarded || part.discarded
	}
	if s.publish(w, r, whole) {
		delete(s.uploads, id)
		answer(w, "CompleteMultipartUploadResult", struct{ ETag string }{etag})
	}
}

// publish stores an object unless the request's condition fails. The caller holds s.mu.
func (s *Store) publish(w http.ResponseWriter, r *http.Request, o object) bool {
	if _, exists := s.objects.Get([]byte(keyOf(r))); exists && r.Header.Get("If-None-Match") == "*" {
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return false
	}
	o.modified = time.Now().UTC()
	s.insertLocked(keyOf(r), &o)
	return true
}

// get answers a GET or a HEAD.
func (s *Store) get(w http.ResponseWriter, r *http.Request, body *stream) {
	s.mu.Lock()
	o, ok := s.objects.Get([]byte(keyOf(r)))
	s.mu.Unlock()
	if !ok {
		refuse(w, http.StatusNotFound, "NoSuchKey")
		return
	}
	from, last, status := int64(0), o.size-1, http.StatusOK
	if n, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &from, &last); n > 0 { // the end is optional
		last, status = min(last, o.size-1), http.StatusPartialContent
	}
	switch {
	case status == http.StatusPartialContent && (from < 0 || from > last):
		refuse(w, http.StatusRequestedRangeNotSatisfiable, "InvalidRange")
		return
	case r.Method == http.MethodHead:
		w.Header().Set(crcHeader, o.crc)
	case o.discarded:
		refuse(w, http.StatusForbidden, "InvalidObjectState")
		return
	case status == http.StatusPartialContent:
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, last, o.size))
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(last+1-from, 10))
	w.Header().Set("Last-Modified", o.modified.Format(http.TimeFormat))
	w.WriteHeader(status)
	if r.Method == http.MethodGet {
		s.send(w, o, from, last+1, body)
	}
}

// send writes the bytes of an object in [from, to).
func (s *Store) send(w io.Writer, o *object, from, to int64, body *stream) {
	for _, piece := range o.pieces {
		size := int64(len(piece))
		if from < size && to > 0 {
			piece = piece[max(from, 0):min(to, size)]
			if !body.pass(len(piece)) {
				return
			}
			s.count(&s.counts.Downloaded, len(piece))
			if _, err := w.Write(piece); err != nil {
				return
			}
		}
		from, to = from-size, to-size
	}
}

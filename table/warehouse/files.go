package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"regexp"
	"strings"
	"uuid"

	iceio "github.com/apache/iceberg-go/io"

	"strandline/tiering/objstore"
)

// fileStore translates between the URLs in a table and the keys of a store.
type fileStore struct{ objstore.Store }

// url returns a key's URL. It does not escape the key, because engines read a table's URLs as they are.
func (f fileStore) url(key string) string {
	where := f.Location()
	if where.Scheme == objstore.SchemeAzure {
		// Engines address Azure by its Data Lake host name. A national cloud has its own domain.
		account, container, _ := strings.Cut(where.Bucket, "/")
		domain, found := strings.CutPrefix(where.Endpoint, account+".blob.")
		if !found {
			domain = "core.windows.net"
		}
		return fmt.Sprintf("abfss://%s@%s.dfs.%s/%s", container, account, domain, key)
	}
	return where.Scheme + "://" + where.Bucket + "/" + key
}

// key returns a URL's key in the store. It accepts other engines' spellings too: file:/DIR, /DIR, s3a:// and wasbs://.
func (f fileStore) key(url string) (string, error) {
	scheme, rest := splitURL(url)
	where := f.Location()
	if key, inside := strings.CutPrefix(rest, where.Bucket+"/"); inside && scheme == where.Scheme {
		return key, nil
	}
	return "", fmt.Errorf("the table names the file %s, which is outside %s", url, where)
}

// azureURLRegexp captures the container, the account and the path of an engine's URL for Azure.
var azureURLRegexp = regexp.MustCompile(`^(?:abfs|wasb)s?://([^@/]+)@([^./]+)[^/]*(.*)$`)

// splitURL converts a URL in a table to the scheme and the path of a store's URL.
func splitURL(url string) (scheme, rest string) {
	if match := azureURLRegexp.FindStringSubmatch(url); match != nil {
		return objstore.SchemeAzure, match[2] + "/" + match[1] + match[3]
	}
	scheme, rest, _ = strings.Cut(url, ":")
	if strings.HasPrefix(url, "/") {
		return objstore.SchemeFile, url
	}
	if scheme == "s3a" || scheme == "s3n" {
		scheme = objstore.SchemeS3
	}
	return scheme, strings.TrimPrefix(rest, "//")
}

func (f fileStore) put(ctx context.Context, url string, body objstore.Body) error {
	key, err := f.key(url)
	if err == nil {
		_, err = f.Put(ctx, key, body, objstore.PutOptions{})
	}
	return err
}

// inspect lets the driver examine a bucket, with an object in the table's folder at the key root.
func (f fileStore) inspect(ctx context.Context, root string) (objstore.Traits, error) {
	guard, guarded := f.Store.(*objstore.Guard)
	if !guarded || !guard.Location().IsBucket() {
		return objstore.Traits{}, nil
	}
	key := root + "/metadata/probe-" + uuid.NewV4().String() + ".json"
	if _, err := guard.Put(ctx, key, objstore.NewBytesBody([]byte("{}")), objstore.PutOptions{}); err != nil {
		return objstore.Traits{}, err
	}
	err := guard.InspectWith(ctx, key)
	_ = guard.Delete(ctx, key) // if this fails, maintenance deletes the probe object
	return guard.Traits(), err
}

// reader returns the Iceberg library's read-only interface to the store.
func (f fileStore) reader(ctx context.Context) (iceio.IO, error) { return reader{ctx, f}, nil }

type reader struct {
	ctx   context.Context
	files fileStore
}

// singleReadBytesMax is the size up to which one request reads a data file.
const singleReadBytesMax = 4 << 20

func (r reader) Open(url string) (iceio.File, error) {
	key, err := r.files.key(url)
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(key, ".parquet") {
		info, err := r.files.Head(r.ctx, key)
		if err != nil {
			return nil, err
		}
		if info.Bytes > singleReadBytesMax {
			return openFile{io.NewSectionReader(rangeReader{r, key}, 0, info.Bytes)}, nil
		}
	}
	whole, err := objstore.ReadAll(r.ctx, r.files, key, math.MaxInt32)
	return openFile{io.NewSectionReader(bytes.NewReader(whole), 0, int64(len(whole)))}, err
}

func (reader) Remove(string) error { return errors.ErrUnsupported }

type rangeReader struct {
	reader
	key string
}

func (r rangeReader) ReadAt(p []byte, off int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	part, err := objstore.ReadRange(r.ctx, r.files, r.key, off, int64(len(p)))
	return copy(p, part), err
}

type openFile struct{ *io.SectionReader }

func (openFile) Close() error               { return nil }
func (openFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }

// buffer is a file in memory. It grows in blocks, so a large file is never copied.
type buffer struct {
	blocks [][]byte
	size   int64
}

const bufferBlockBytes = 1 << 20

func (b *buffer) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if b.size%bufferBlockBytes == 0 {
			b.blocks = append(b.blocks, make([]byte, 0, min(b.size, bufferBlockBytes)))
		}
		last := &b.blocks[len(b.blocks)-1]
		n := min(len(rest), bufferBlockBytes-len(*last))
		*last = append(*last, rest[:n]...)
		rest = rest[n:]
		b.size = b.size + int64(n)
	}
	return len(p), nil
}

func (b *buffer) Size() int64 { return b.size }

func (b *buffer) ReadAt(p []byte, off int64) (n int, _ error) {
	for n < len(p) {
		at := off + int64(n)
		if at >= b.size {
			return n, io.EOF
		}
		n += copy(p[n:], b.blocks[at/bufferBlockBytes][at%bufferBlockBytes:])
	}
	return n, nil
}

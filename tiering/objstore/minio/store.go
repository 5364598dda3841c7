package minio

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	miniogo "github.com/minio/minio-go/v7"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/awschain"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/s3proto"
)

// Store is an objstore.Store and objstore.PartUploader in an S3 bucket.
type Store struct {
	*s3proto.Session
	client *miniogo.Core
}

// Open makes a client for a bucket. Nothing is sent to the store yet.
func Open(ctx context.Context, cfg httpstore.Config) (*Store, error) {
	session, err := s3proto.NewSession(cfg)
	if err != nil {
		return nil, err
	}
	keys, err := credentialsOf(ctx, session)
	if err != nil {
		return nil, err
	}
	client, err := newClient(session, keys)
	if errors.Is(err, awschain.ErrCABundle) {
		return nil, err
	} else if err != nil {
		return nil, &objstore.Error{Bucket: cfg.Bucket, Endpoint: cfg.Endpoint, Class: objstore.ErrInvalid, Cause: err}
	}
	s := &Store{Session: session, client: client}
	session.SetDriverCalls(s3proto.DriverCalls{
		Put:        s.put,
		Head:       s.head,
		DeleteOne:  s.deleteOne,
		DeleteMany: s.deleteMany,
		Versioned:  s.versioningStatus,
	})
	return s, nil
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
	var o miniogo.GetObjectOptions
	if span != "" {
		o.Set("Range", span)
	}
	ctx = s3proto.WithExpirationCheck(ctx, key, s3proto.SizeInResponse)
	body, info, header, err := s.client.GetObject(ctx, s.Config.Bucket, key, o)
	if err != nil {
		return nil, s.wrapError(ctx, objstore.VerbGet, key, err)
	}
	if err := s.CheckRange(key, span, off, header.Get("Content-Range")); err != nil {
		_ = body.Close()
		return nil, err
	}
	return &httpstore.ResponseBody{
		Body: body,
		Left: info.Size,
		Fail: func(err error) error { return s.wrapError(ctx, objstore.VerbGet, key, err) },
	}, nil
}

func (s *Store) head(ctx context.Context, key string, withChecksum bool) (objstore.Info, error) {
	out, err := s.client.StatObject(ctx, s.Config.Bucket, key, miniogo.StatObjectOptions{Checksum: withChecksum})
	if err != nil {
		return objstore.Info{}, s.wrapError(ctx, objstore.VerbHead, key, err)
	}
	info := objstore.Info{Key: key, Bytes: out.Size, Modified: out.LastModified}
	info.CRC32C, info.HasCRC = s3proto.CRCFromHeaderOrMetadata(out.ChecksumCRC32C,
		out.ChecksumMode == checksumTypeComposite, out.Headers.Get("x-amz-meta-"+httpstore.CRCMetadataKey))
	return info, nil
}

func (s *Store) versioningStatus(ctx context.Context) (string, error) {
	out, err := s.client.GetBucketVersioning(ctx, s.Config.Bucket)
	return out.Status, s.wrapError(ctx, objstore.VerbGet, "", err)
}

func (s *Store) deleteOne(ctx context.Context, key string) error {
	err := s.client.RemoveObject(ctx, s.Config.Bucket, key, miniogo.RemoveObjectOptions{})
	return httpstore.IgnoreNotFound(s.wrapError(ctx, objstore.VerbDelete, key, err))
}

// deleteMany deletes keys in one request, which always carries a Content-MD5. minio-go hides the keys that the store
// rejects with "InvalidArgument", so keys without a result are deleted singly.
func (s *Store) deleteMany(ctx context.Context, keys []string, _ s3proto.Checksum) error {
	objects := func(yield func(miniogo.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(miniogo.ObjectInfo{Key: key}) {
				return
			}
		}
	}
	results, err := s.client.RemoveObjectsWithIter(ctx, s.Config.Bucket, objects, miniogo.RemoveObjectsOptions{})
	if err != nil {
		return s.wrapError(ctx, objstore.VerbDelete, "", err)
	}
	var outcome objstore.DeleteError
	answered := make(map[string]bool, len(keys))
	for r := range results {
		err := s.wrapError(ctx, objstore.VerbDelete, r.ObjectName, r.Err)
		if err != nil && len(answered) == 0 && !isErrorOfOneKey(r.Err) {
			return err
		}
		if slices.Contains(keys, r.ObjectName) {
			answered[r.ObjectName] = true
			outcome.Record(httpstore.IgnoreNotFound(err), r.ObjectName)
		}
	}
	unanswered := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return answered[key] })
	outcome.Record(httpstore.DeleteEach(ctx, unanswered, s.deleteOne), unanswered...)
	return outcome.OrNil()
}

// isErrorOfOneKey tells an entry of a DeleteObjects result from a failed request, whose error minio-go repeats for
// every key.
func isErrorOfOneKey(err error) bool {
	response := errorResponseOf(err)
	return response.Code != "" && response.Status == 0
}

// List implements objstore.Store.
func (s *Store) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		o := miniogo.ListObjectsOptions{
			Prefix:     prefix,
			StartAfter: httpstore.StartAfter(prefix, after),
			Recursive:  true,
			MaxKeys:    s.Config.PageKeys,
			FetchOwner: new(bool),
		}
		if err := s.Check(ctx, objstore.VerbList); err != nil {
			yield(objstore.Info{}, err)
			return
		}
		for out := range s.client.ListObjectsIter(s3proto.WithListingCheck(ctx), s.Config.Bucket, o) {
			if err := s.wrapError(ctx, objstore.VerbList, prefix, out.Err); err != nil {
				yield(objstore.Info{}, err)
				return
			}
			if !httpstore.BelongsToListing(out.Key, prefix, after) {
				continue
			}
			if !yield(objstore.Info{Key: out.Key, Bytes: out.Size, Modified: out.LastModified}, nil) {
				return
			}
		}
		// minio-go ends a listing without an error when the context ends.
		if err := s.Check(ctx, objstore.VerbList); err != nil {
			yield(objstore.Info{}, err)
		}
	}
}

var (
	_ objstore.Store        = (*Store)(nil)
	_ objstore.PartUploader = (*Store)(nil)
)

package azure

import (
	"cmp"
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// Store is an objstore.Store, objstore.PartUploader and objstore.Inspector in a container of Azure Blob Storage.
type Store struct {
	*httpstore.Session
	account   *service.Client
	container *container.Client

	softDelete, versioning atomic.Bool
}

// Open makes a client for the container that cfg.Bucket names as ACCOUNT/CONTAINER. It sends nothing.
func Open(cfg httpstore.Config, credentials Credentials) (_ *Store, err error) {
	account, containerName, _ := strings.Cut(cfg.Bucket, "/")
	// Azurite's documentation writes the account into the endpoint.
	if u, err := url.Parse(cfg.Endpoint); err == nil && u.Host != "" && strings.Trim(u.Path, "/") == account {
		u.Path = ""
		cfg.Endpoint, cfg.PathStyle = u.String(), true
	}
	s := &Store{}
	s.Session, err = httpstore.NewSession(cfg, httpstore.Protocol{
		Scheme:        objstore.SchemeAzure,
		Cloud:         "Azure",
		CAVariables:   []string{"SSL_CERT_FILE"},
		Checksums:     []string{"md5"},
		CheckResponse: s.checkResponse,
	})
	if err != nil {
		return nil, err
	}
	if s.account, err = newClient(s.Session, account, credentials); err != nil {
		return nil, s.NewSettingsError(err)
	}
	s.container = s.account.NewContainerClient(containerName)
	return s, nil
}

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	_, rangeErr := s.RangeHeader(key, off, n)
	if err := cmp.Or(s.Check(ctx, objstore.VerbGet, key), rangeErr); err != nil {
		return nil, err
	}
	var resp *http.Response
	options := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: off, Count: max(n, 0)}}
	_, err := s.container.NewBlobClient(key).DownloadStream(policy.WithCaptureResponse(ctx, &resp),
		options)
	if err != nil {
		return nil, s.wrapError(ctx, objstore.VerbGet, key, err)
	}
	return s.OpenDownload(ctx, key, off, n, resp)
}

// Head implements objstore.Store.
func (s *Store) Head(ctx context.Context, key string) (objstore.Info, error) {
	if err := s.Check(ctx, objstore.VerbHead, key); err != nil {
		return objstore.Info{}, err
	}
	out, err := s.container.NewBlobClient(key).GetProperties(ctx, nil)
	if err != nil {
		return objstore.Info{}, s.wrapError(ctx, objstore.VerbHead, key, err)
	}
	info := objstore.Info{Key: key, Bytes: valueOf(out.ContentLength), Modified: valueOf(out.LastModified)}
	info.CRC32C, info.HasCRC = httpstore.DecodeCRC(
		valueOf(out.Metadata[http.CanonicalHeaderKey(httpstore.CRCMetadataKey)]),
	)
	return info, nil
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	if err := s.Check(ctx, objstore.VerbDelete, keys...); err != nil {
		return err
	}
	return httpstore.DeleteEach(ctx, keys, func(ctx context.Context, key string) error {
		_, err := s.container.NewBlobClient(key).Delete(ctx, nil)
		return httpstore.IgnoreNotFound(s.wrapError(ctx, objstore.VerbDelete, key, err))
	})
}

// List implements objstore.Store.
func (s *Store) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return s.ListPages(ctx, prefix, after, func(marker string) (objects []objstore.Info, _ string, _ error) {
		// startFrom is inclusive, so a full page needs one more entry.
		ctx, options := ctx, &container.ListBlobsFlatOptions{Prefix: &prefix, MaxResults: new(int32(s.Config.PageKeys + 1))}
		if marker == "" {
			ctx = context.WithValue(ctx, startFromContextKey{}, httpstore.StartAfter(prefix, after))
		} else {
			options.Marker = &marker
		}
		page, err := s.container.NewListBlobsFlatPager(options).NextPage(ctx)
		if err != nil {
			return nil, "", s.wrapError(ctx, objstore.VerbList, prefix, err)
		}
		if page.Segment == nil {
			return nil, "", s.NewInvalidResponseError(objstore.VerbList, prefix, "it has no list of blobs")
		}
		for _, item := range page.Segment.BlobItems {
			// An account with a hierarchical namespace lists its directories too.
			if p := valueOf(item.Properties); valueOf(p.ResourceType) != "directory" {
				objects = append(objects, objstore.Info{
					Key:      valueOf(item.Name),
					Bytes:    valueOf(p.ContentLength),
					Modified: valueOf(p.LastModified),
				})
			}
		}
		return objects, valueOf(page.NextMarker), nil
	})
}

package s3proto

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// DriverCalls are the driver's requests whose accepted headers differ between stores. Each sends one request and
// returns an error made by Session.WrapError. The session chooses the headers, and tries others after a rejection.
type DriverCalls struct {
	// Put returns the CRC32C header of the answer.
	Put       func(ctx context.Context, w PutRequest) (crc string, err error)
	Head      func(ctx context.Context, key string, withChecksum bool) (objstore.Info, error)
	DeleteOne func(ctx context.Context, key string) error
	// DeleteMany sends one DeleteObjects request, using the checksum algorithm sum if the client library supports it.
	// If only some keys fail, it returns an *objstore.DeleteError.
	DeleteMany func(ctx context.Context, keys []string, sum Checksum) error
	Versioned  func(ctx context.Context) (status string, err error)
}

type PutRequest struct {
	Key         string
	Body        objstore.Body
	Sums        ChecksumHeaders
	ContentType string
	Metadata    map[string]string
	IfNoneMatch bool
	Class       string // storage class
}

// SetDriverCalls sets the driver functions through which the session sends requests. The driver's Open calls it once.
func (s *Session) SetDriverCalls(r DriverCalls) { s.send = r }

func (s *Session) currentDialect() dialect {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dialect
}

func (s *Session) updateDialect(change func(*dialect)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.dialect)
}

// PutWhole uploads a body with a single PUT, with the first headers that the store accepts.
func (s *Session) PutWhole(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	o, err := s.WithCRC(key, body, o)
	if err != nil {
		return objstore.Info{}, err
	}
	known := s.currentDialect()
	var first error
	for _, form := range known.putHeaderVariants(s.configuredChecksum, o.IfAbsent) {
		if o.IfAbsent && (!form.conditional || known.conditions == conditionsIgnored) {
			if err := s.checkAbsent(ctx, key); err != nil {
				return objstore.Info{}, err
			}
		}
		switch err := s.put(ctx, key, body, o, form, first != nil); {
		case err == nil:
			return objstore.Info{Key: key, Bytes: body.Size(), CRC32C: o.CRC32C, HasCRC: true}, nil
		case !headersRejected(err):
			return objstore.Info{}, err
		default:
			first = cmp.Or(first, err)
		}
	}
	return objstore.Info{}, first
}

// put sends one PUT. If its headers succeed after others were refused, later PUTs use them too.
func (s *Session) put(
	ctx context.Context,
	key string,
	body objstore.Body,
	o objstore.PutOptions,
	form putHeaderVariant,
	earlierHeadersRejected bool,
) error {
	sums, err := s.ChecksumHeaders(objstore.VerbPut, key, form.checksum, body, o.CRC32C)
	if err != nil {
		return err
	}
	crc, err := s.send.Put(WithExpirationCheck(ctx, key, body.Size()), PutRequest{
		Key:         key,
		Body:        body,
		Sums:        sums,
		ContentType: httpstore.ContentType(o),
		Metadata:    form.checksum.Metadata(o),
		IfNoneMatch: form.conditional,
		Class:       s.StorageClass(o),
	})
	if err != nil {
		return err
	}
	if earlierHeadersRejected {
		s.updateDialect(func(d *dialect) {
			d.checksum = form.checksum
			if o.IfAbsent && !form.conditional {
				d.conditions = conditionsRefused
			}
		})
	}
	return s.CompareChecksum(objstore.VerbPut, key, form.checksum, crc, o.CRC32C)
}

// checkAbsent fails if key exists, for stores without If-None-Match. It protects an existing object, but not against a
// concurrent PUT.
func (s *Session) checkAbsent(ctx context.Context, key string) error {
	if _, err := s.Head(ctx, key); err != nil {
		return httpstore.IgnoreNotFound(err)
	}
	return s.NewError(objstore.VerbPut, key, objstore.ErrExists, nil)
}

// MultipartChecksum returns the checksum algorithm to use for the next multipart upload.
func (s *Session) MultipartChecksum() Checksum {
	d := s.currentDialect()
	forms := d.multipartChecksumCandidates(s.configuredChecksum)
	return forms[d.partsForm%len(forms)]
}

// HandleMultipartError handles a failed request of a multipart upload. If the store refused
// the headers, it selects the next checksum and returns objstore.ErrRestartUpload.
func (s *Session) HandleMultipartError(used Checksum, err error) error {
	if !headersRejected(err) {
		return err
	}
	s.updateDialect(func(d *dialect) {
		d.partsForm = slices.Index(d.multipartChecksumCandidates(s.configuredChecksum), used) + 1
	})
	if s.MultipartChecksum() == used {
		return err
	}
	return fmt.Errorf("%w: %w", objstore.ErrRestartUpload, err)
}

// Complete runs a driver's CompleteMultipartUpload. It handles stores that accept If-None-Match on a PUT but reject it
// here.
func (s *Session) Complete(
	ctx context.Context, u objstore.Upload, o objstore.PutOptions, send func(ifNoneMatch bool) error,
) error {
	if o.IfAbsent && s.currentDialect().conditions == conditionsWork {
		if err := send(true); !headersRejected(err) {
			return err
		}
	}
	if o.IfAbsent {
		if err := s.checkAbsent(ctx, u.Key); err != nil {
			return err
		}
	}
	return s.HandleMultipartError(Checksum(u.Checksum), send(false))
}

// Head implements objstore.Store.
func (s *Session) Head(ctx context.Context, key string) (objstore.Info, error) {
	if err := s.Check(ctx, objstore.VerbHead, key); err != nil {
		return objstore.Info{}, err
	}
	known := s.currentDialect()
	withChecksum := known.checksum == ChecksumCRC32C && !known.plainHead
	ctx = WithExpirationCheck(ctx, key, SizeInResponse)
	info, err := s.send.Head(ctx, key, withChecksum)
	// Reading the checksum of a KMS-encrypted object needs extra permissions.
	lacksRight := errors.Is(err, objstore.ErrAccess) && !objstore.IsCredentialsFault(err)
	if withChecksum && (headersRejected(err) || lacksRight) {
		if info, err = s.send.Head(ctx, key, false); httpstore.IgnoreNotFound(err) == nil {
			s.updateDialect(func(d *dialect) { d.plainHead = true })
		}
	}
	info.Expiration = expirationCheckOf(ctx).announced
	return info, err
}

// Delete implements objstore.Store.
func (s *Session) Delete(ctx context.Context, keys ...string) error {
	if err := s.Check(ctx, objstore.VerbDelete, keys...); err != nil {
		return err
	}
	if len(keys) == 1 {
		return s.send.DeleteOne(ctx, keys[0])
	}
	var outcome objstore.DeleteError
	for batch := range slices.Chunk(keys, s.Config.PageKeys) {
		err := s.deleteBatch(ctx, batch)
		outcome.Record(err, batch...)
		if objstore.IsRetriable(err) || !objstore.MayDeleteMore(err) {
			break
		}
	}
	return outcome.OrNil()
}

// deleteBatch tries DeleteObjects with each candidate checksum, and falls back to one DELETE per key.
func (s *Session) deleteBatch(ctx context.Context, keys []string) (err error) {
	forms, i := deleteChecksumCandidates(s.configuredChecksum), s.currentDialect().deleteForm
	for ; i < len(forms); i++ {
		err = s.send.DeleteMany(ctx, keys, forms[i])
		if hasResultPerKey(err) || !headersRejected(err) {
			break
		}
	}
	switch {
	case hasResultPerKey(err):
	case i == len(forms) || lacksDeleteObjects(err):
		err = httpstore.DeleteEach(ctx, keys, s.send.DeleteOne)
	case errors.Is(err, objstore.ErrAccess):
		// Some stores deny the whole request for one protected key. If no key can be deleted, the first error says it best.
		singly := httpstore.DeleteEach(ctx, keys, s.send.DeleteOne)
		if len(objstore.DeletedKeys(keys, singly)) > 0 {
			err = singly
		}
	}
	if len(objstore.DeletedKeys(keys, err)) > 0 {
		s.updateDialect(func(d *dialect) { d.deleteForm = i })
	}
	return err
}

func hasResultPerKey(err error) bool { return errors.As(err, new(*objstore.DeleteError)) }

// lacksDeleteObjects reports whether err is a 404 response to DeleteObjects, which a gateway may not implement. The
// client libraries turn that response into several different errors.
func lacksDeleteObjects(err error) bool {
	var page httpstore.InvalidResponseError
	return errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrNoBucket) ||
		(errors.As(err, &page) && page.Status == http.StatusNotFound)
}

// Inspect implements objstore.Inspector.
func (s *Session) Inspect(ctx context.Context, key string, content []byte, contentType string) error {
	if err := s.Check(ctx, objstore.VerbPut, key); err != nil {
		return err
	}
	o := objstore.PutOptions{IfAbsent: true, CRC32C: objstore.CRC32C(content), HasCRC: true, ContentType: contentType}
	return cmp.Or(s.probeConditionalWrites(ctx, key, objstore.NewBytesBody(content), o), s.inspectVersioning(ctx))
}

// probeConditionalWrites tests whether the store honours If-None-Match, by sending a conditional PUT for an existing
// key.
func (s *Session) probeConditionalWrites(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (err error) {
	for i, form := range s.currentDialect().putHeaderVariants(s.configuredChecksum, true) {
		err = s.put(ctx, key, body, o, form, i > 0)
		if err == nil && form.conditional {
			s.updateDialect(func(d *dialect) { d.conditions = conditionsIgnored })
		}
		if !headersRejected(err) {
			break
		}
	}
	if errors.Is(err, objstore.ErrExists) {
		return nil
	}
	return err
}

func (s *Session) inspectVersioning(ctx context.Context) error {
	switch status, err := s.send.Versioned(ctx); {
	case objstore.IsRetriable(err):
		return err
	case err != nil:
		s.updateDialect(func(d *dialect) { d.versioning = cmp.Or(d.versioning, versioningUnreadable) })
	case status == "Suspended":
		s.updateDialect(func(d *dialect) { d.versioning = versioningSuspended })
	case status == "Enabled":
		s.updateDialect(func(d *dialect) { d.versioning = versioningOn })
	}
	return nil
}

// Traits implements objstore.Inspector.
func (s *Session) Traits() objstore.Traits {
	t := s.currentDialect().traits(s.configuredChecksum, s.Config.StorageClass)
	if s.isDirectoryBucket() {
		t.Warn(objstore.CodeDirectoryBucket, directoryBucketAdvice)
	}
	t.Warnings = append(t.Warnings, s.expirations.Warnings()...)
	return t
}

var _ objstore.Inspector = (*Session)(nil)

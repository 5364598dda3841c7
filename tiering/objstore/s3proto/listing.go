package s3proto

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"

	"strandline/tiering/objstore/httpstore"
)

type listingCheckerContextKey struct{}

// listingChecker validates the pages of one listing of objects or uploads. Without it, the client libraries mistake
// some truncated pages for the last page, and loop forever on a repeated continuation token.
type listingChecker struct {
	// followed holds the continuation tokens seen so far, and ends holds the last entry of each page. Both detect
	// repeated pages.
	followed, ends map[listPosition]bool
}

// listPosition is a place in a listing. Only uploads have an UploadId.
type listPosition struct{ Key, UploadId string }

// WithListingCheck returns a context for the sequential requests of one listing. Under it, a
// request fails if its page is incomplete, or is not the last and makes no progress.
func WithListingCheck(ctx context.Context) context.Context {
	return context.WithValue(ctx, listingCheckerContextKey{}, &listingChecker{
		followed: map[listPosition]bool{},
		ends:     map[listPosition]bool{},
	})
}

// listPage has the fields of ListObjectsV2 and ListMultipartUploads that tell whether a listing is whole.
type listPage struct {
	XMLName                           xml.Name
	IsTruncated                       *bool
	KeyCount                          int
	NextContinuationToken             string
	NextKeyMarker, NextUploadIdMarker string
	Contents, Upload                  []listPosition
	CommonPrefixes                    []struct{ Prefix string }
}

// checkListing returns an httpstore.InvalidResponseError if a list response is malformed, incomplete or repeated. The
// body stays readable.
func checkListing(r *http.Request, resp *http.Response) error {
	l, _ := r.Context().Value(listingCheckerContextKey{}).(*listingChecker)
	query := r.URL.Query()
	if l == nil || resp.StatusCode/100 != 2 || (!query.Has("list-type") && !query.Has("uploads")) {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, httpstore.ListPageBytesMax))
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(body))
	var p listPage
	if err := xml.Unmarshal(body, &p); err != nil || !strings.HasPrefix(p.XMLName.Local, "List") {
		return httpstore.InvalidResponseError{
			Status: resp.StatusCode,
			Detail: fmt.Sprintf("it is no whole listing: %.80q", bytes.TrimSpace(body)),
		}
	}
	if fault := l.checkPage(&p, query.Has("uploads")); fault != "" {
		return httpstore.InvalidResponseError{Status: resp.StatusCode, Detail: "the listing " + fault}
	}
	return nil
}

// checkPage records a page of a listing, and returns what is wrong with it, or "".
func (l *listingChecker) checkPage(p *listPage, isUploadListing bool) string {
	next, entries := listPosition{Key: p.NextContinuationToken}, p.Contents
	if isUploadListing {
		next, entries = listPosition{p.NextKeyMarker, p.NextUploadIdMarker}, p.Upload
	}
	for _, folder := range p.CommonPrefixes {
		if folder.Prefix != "" { // we never send a delimiter, so there must be no common prefixes
			return fmt.Sprintf("has the folder %q in place of its keys", folder.Prefix)
		}
	}
	if len(entries) > 0 {
		end := entries[len(entries)-1]
		if l.ends[end] {
			return "repeats a page"
		}
		l.ends[end] = true
	}
	switch truncated := p.IsTruncated != nil && *p.IsTruncated; {
	case p.IsTruncated == nil && next.Key != "":
		return "has a next page, and does not say that it is truncated"
	case !truncated && !isUploadListing && p.KeyCount > len(entries):
		return fmt.Sprintf("announces %d keys, and has %d", p.KeyCount, len(entries))
	case !truncated:
		return ""
	case next.Key == "":
		return "is truncated, and does not say where it goes on"
	case l.followed[next]:
		return "is truncated, and goes on at an earlier page"
	}
	l.followed[next] = true
	return ""
}

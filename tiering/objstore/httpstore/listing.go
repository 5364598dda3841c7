package httpstore

import (
	"context"
	"iter"
	"strings"

	"strandline/tiering/objstore"
)

// ListPageBytesMax limits one page of a listing. It is several times the size of 10,000 entries with the longest keys.
const ListPageBytesMax = 128 << 20

// StartAfter returns the start-after parameter of a listing. A value that sorts before prefix is dropped: it would
// exclude no key, and it makes Garage list nothing.
func StartAfter(prefix, after string) string {
	if after < prefix {
		return ""
	}
	return after
}

// BelongsToListing reports whether a key in a store's answer belongs to the listing.
// Some stores ignore start-after, SeaweedFS can stray from the prefix, and a key that
// ends in a slash is a folder.
func BelongsToListing(key, prefix, after string) bool {
	return key > after && strings.HasPrefix(key, prefix) && !strings.HasSuffix(key, "/")
}

// PageFetcher requests the page of a listing that token names, or the first page if token is empty. Only the last page
// has an empty nextToken. Any page may have no objects.
type PageFetcher func(token string) (objects []objstore.Info, nextToken string, err error)

// ListPages implements objstore.Store.List. Pages may include the key after, and earlier ones.
func (s *Session) ListPages(
	ctx context.Context, prefix, after string, fetch PageFetcher,
) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		followed := map[string]bool{}
		for token := ""; !followed[token]; {
			followed[token] = true
			var objects []objstore.Info
			err := s.Check(ctx, objstore.VerbList)
			if err == nil {
				objects, token, err = fetch(token)
			}
			if err != nil {
				yield(objstore.Info{}, err)
				return
			}
			for _, info := range objects {
				if BelongsToListing(info.Key, prefix, after) && !yield(info, nil) {
					return
				}
			}
			if token == "" {
				return
			}
		}
		yield(objstore.Info{},
			s.NewInvalidResponseError(objstore.VerbList, prefix, "the listing goes on at an earlier page"))
	}
}

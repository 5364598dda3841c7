package drivers_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// listingKind writes the pages of a listing of objects or of uploads, and reads such a listing.
type listingKind struct {
	root, entry, next, parameter string
	keys                         func(t *testing.T, s bucket) ([]string, error)
}

var listingKinds = map[string]listingKind{
	"objects": {
		"ListBucketResult", "Contents", "NextContinuationToken", "continuation-token",
		func(t *testing.T, s bucket) (keys []string, _ error) {
			for info, err := range s.List(t.Context(), "", "") {
				if err != nil {
					return keys, err
				}
				keys = append(keys, info.Key)
			}
			return keys, nil
		},
	},
	"uploads": {
		"ListMultipartUploadsResult", "Upload", "NextKeyMarker", "key-marker",
		func(t *testing.T, s bucket) (keys []string, _ error) {
			for u, err := range s.ListUploads(t.Context(), "") {
				if err != nil {
					return keys, err
				}
				keys = append(keys, u.Key)
			}
			return keys, nil
		},
	},
}

const (
	more = "<IsTruncated>true</IsTruncated>"
	last = "<IsTruncated>false</IsTruncated>"
)

func (k listingKind) page(fields, next string, keys ...string) string {
	if next != "" {
		fields += fmt.Sprintf("<%s>%s</%[1]s>", k.next, next)
	}
	for _, key := range keys {
		fields += fmt.Sprintf("<%s><Key>%s</Key></%[1]s>", k.entry, key)
	}
	return fmt.Sprintf("%s<%s>%s</%[2]s>", prolog, k.root, fields)
}

func TestListingThatIsCutShortFails(t *testing.T) { eachDriver(t, listingThatIsCutShortFails) }

func listingThatIsCutShortFails(t *testing.T, d driver) {
	for kind, k := range listingKinds {
		first, whole := k.page(more, "1", "a"), k.page(last, "", "b", "c")
		cases := map[string][]string{
			"no token":            {k.page(more, "", "b")},
			"empty token":         {k.page(more+"<"+k.next+"/>", "", "b")},
			"token repeats":       {k.page(more, "2", "b"), k.page(more, "2", "c")},
			"tokens go in a ring": {k.page(more, "2"), k.page(more, "3"), k.page(more, "2")},
			"page repeats":        {k.page(more, "2", "b"), k.page(more, "3", "b")},
			"token without flag":  {k.page("", "2", "b")},
			"folders": {
				k.page(last+"<Delimiter>/</Delimiter><CommonPrefixes><Prefix>c/</Prefix></CommonPrefixes>", "", "b"),
			},
			"empty body":          {""},
			"only a prolog":       {prolog},
			"another document":    {"<Status>ok</Status>"},
			"error":               {"<Error><Code>InternalError</Code></Error>"},
			"ends in an entry":    {whole[:strings.LastIndex(whole, "</Key>")]},
			"ends after an entry": {strings.TrimSuffix(whole, "</"+k.root+">")},
			"ends after the root": {prolog + "<" + k.root + ">"},
		}
		if kind == "objects" {
			cases["fewer keys than counted"] = []string{k.page(last+"<KeyCount>2</KeyCount>", "", "b")}
		}
		for name, faulty := range cases {
			for _, pages := range [][]string{faulty, append([]string{first}, faulty...)} {
				var served atomic.Int64
				cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
					body := k.page(last, "")
					if i := int(served.Add(1)) - 1; i < len(pages) {
						body = pages[i]
					}
					page(200, body)(w, r)
				})
				_, err := k.keys(t, d.open(t, cfg))
				require.ErrorIs(t, err, objstore.ErrUnavailable, "%s: %s", kind, name)
				require.Contains(t, objstore.Remedy(err), "gateway", "%s: %s", kind, name)
				require.EqualValues(t, len(pages), served.Load(), "%s: %s", kind, name)
			}
		}
	}
}

// A page may be empty, and the last one may still have a token.
func TestListingFollowsItsPages(t *testing.T) { eachDriver(t, listingFollowsItsPages) }

func listingFollowsItsPages(t *testing.T, d driver) {
	for kind, k := range listingKinds {
		pages := map[string]string{"": k.page(more, "1", "a"), "1": k.page(more, "2"), "2": k.page(last, "2", "b", "c")}
		if kind == "uploads" { // a key marker is encoded like a key
			pages[""], pages["a/1"] = k.page(more+"<EncodingType>url</EncodingType>", "a%2F1", "a"), pages["1"]
		}
		cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
			page(200, pages[r.URL.Query().Get(k.parameter)])(w, r)
		})
		keys, err := k.keys(t, d.open(t, cfg))
		require.NoError(t, err, kind)
		require.Equal(t, []string{"a", "b", "c"}, keys, kind)
	}
}

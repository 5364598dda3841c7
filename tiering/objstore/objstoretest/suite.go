package objstoretest

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// Options describes the store under test.
type Options struct {
	// Large is a body size above the store's part size; 0: 1 MiB.
	Large int64
	// SkipChecksums is for a store that was told not to compare the CRC32C.
	SkipChecksums bool
	// Many is an object count that exceeds the store's list page size and delete batch size. The default is 1030.
	Many int
	// Brief runs only the tests that depend on how the driver sends request bodies and conditional writes.
	Brief bool
	// DeniesRaces tolerates "access denied" for a put that races with deleting the last object in the same folder.
	// Single-drive MinIO behaves this way, and objstore.Guard retries the put.
	DeniesRaces bool
	// Folders skips the checks that fail on stores that keep keys in a directory tree, such as SeaweedFS. Those stores
	// answer a GET of a folder and list a/b before a-b, which does not affect the keys that tiered storage uses.
	Folders bool
	// Except names the tests that this store is known to fail.
	Except []string
}

// Run checks that stores made by open behave as objstore.Store says. open
// returns an empty store, or an empty prefix of one, and cleans up by itself.
func Run(t *testing.T, o Options, open func(t *testing.T) objstore.Store) {
	if o.Large == 0 {
		o.Large = 1 << 20
	}
	if o.Many == 0 {
		o.Many = 1030
	}
	for name, test := range map[string]func(*testing.T, Options, objstore.Store){
		"PutThenGetAndHead":          testRoundTrip,
		"Ranges":                     testRanges,
		"EmptyObject":                testEmpty,
		"LargeObject":                testLarge,
		"MissingKeys":                testMissing,
		"PutIfAbsent":                testIfAbsent,
		"PutIfAbsentLarge":           testIfAbsentLarge,
		"OneOfManyConcurrentPuts":    testConcurrentIfAbsent,
		"PutReplaces":                testReplace,
		"ReaderOutlivesReplacement":  testReaderSurvivesDelete,
		"ChecksumIsVerified":         testChecksum,
		"ShortBody":                  testShortBody,
		"ListOrderPrefixAndAfter":    testList,
		"ListManyAndDeleteMany":      testListAndDeleteMany,
		"DeleteIsIdempotent":         testDelete,
		"InvalidKeys":                testInvalidKeys,
		"OddKeys":                    testOddKeys,
		"CancelledContext":           testCancelled,
		"ConcurrentUse":              testConcurrentUse,
		"SameObject":                 testSameObject,
		"StaleUploadsOfEmptyStore":   testAbortUploadsOnEmptyStore,
		"ErrorsSayWhatAndWhere":      testErrors,
		"ClosedTwice":                testClose,
		"ReadRangeAndReadAllHelpers": testReadHelpers,
	} {
		wanted := (!o.Brief || slices.Contains(briefTests, name)) && !slices.Contains(o.Except, name)
		if wanted && !(name == "ChecksumIsVerified" && o.SkipChecksums) {
			t.Run(name, func(t *testing.T) { test(t, o, open(t)) })
		}
	}
}

// briefTests are the tests that Options.Brief keeps.
var briefTests = []string{
	"PutThenGetAndHead", "EmptyObject", "LargeObject", "PutIfAbsent", "PutIfAbsentLarge", "ChecksumIsVerified",
	"ShortBody", "DeleteIsIdempotent", "SameObject",
}

func key(s objstore.Store, parts ...string) string { return s.Location().Key(parts...) }

func seededBytes(n int64, seed uint64) []byte {
	// AES generates the bytes because it runs in assembly, which the race detector does not slow down.
	block, _ := aes.NewCipher(binary.BigEndian.AppendUint64(make([]byte, 8), seed)) // the key's size is valid
	b := make([]byte, n)
	cipher.NewCTR(block, make([]byte, aes.BlockSize)).XORKeyStream(b, b)
	return b
}

func put(t *testing.T, s objstore.Store, k string, b []byte) objstore.Info {
	t.Helper()
	info, err := s.Put(t.Context(), k, objstore.NewBytesBody(b), objstore.PutOptions{})
	require.NoError(t, err)
	return info
}

func get(t *testing.T, s objstore.Store, k string, off, n int64) []byte {
	t.Helper()
	r, err := s.Get(t.Context(), k, off, n)
	require.NoError(t, err)
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	require.NoError(t, r.Close())
	return b
}

func list(t *testing.T, s objstore.Store, prefix, after string) []string {
	t.Helper()
	keys := []string{}
	for info, err := range s.List(t.Context(), prefix, after) {
		require.NoError(t, err)
		keys = append(keys, info.Key)
	}
	return keys
}

func testRoundTrip(t *testing.T, _ Options, s objstore.Store) {
	k, data := key(s, "a", "b", "object.bin"), seededBytes(10_000, 1)
	info := put(t, s, k, data)
	require.Equal(t, k, info.Key)
	require.EqualValues(t, len(data), info.Bytes)
	require.True(t, bytes.Equal(data, get(t, s, k, 0, -1)))
	info, err := s.Head(t.Context(), k)
	require.NoError(t, err)
	require.Equal(t, k, info.Key)
	require.EqualValues(t, len(data), info.Bytes)
	if info.HasCRC {
		require.Equal(t, objstore.CRC32C(data), info.CRC32C)
	}
	require.WithinDuration(t, time.Now(), info.Modified, time.Hour)
}

func testRanges(t *testing.T, _ Options, s objstore.Store) {
	k, data := key(s, "ranged"), seededBytes(1000, 2)
	put(t, s, k, data)
	for _, r := range []struct{ off, n, want int64 }{
		{0, 1, 1},
		{0, 1000, 1000},
		{0, 5000, 1000},
		{999, 1, 1},
		{999, 100, 1},
		{500, -1, 500},
		{1, 998, 998},
		{123, 77, 77},
	} {
		require.Equal(t, data[r.off:r.off+r.want], get(t, s, k, r.off, r.n), "%+v", r)
	}
	for _, r := range []struct{ off, n int64 }{{1000, 1}, {1000, -1}, {2000, 5}, {0, 0}, {5, 0}, {-1, 5}} {
		_, err := s.Get(t.Context(), k, r.off, r.n)
		require.ErrorIs(t, err, objstore.ErrRange, "%+v", r)
		require.False(t, objstore.IsRetriable(err))
	}
}

func testEmpty(t *testing.T, _ Options, s objstore.Store) {
	k := key(s, "empty")
	put(t, s, k, nil)
	require.Empty(t, get(t, s, k, 0, -1))
	info, err := s.Head(t.Context(), k)
	require.NoError(t, err)
	require.Zero(t, info.Bytes)
	_, err = s.Get(t.Context(), k, 0, 1)
	require.ErrorIs(t, err, objstore.ErrRange)
	_, err = s.Put(t.Context(), k, objstore.NewBytesBody(nil), objstore.PutOptions{IfAbsent: true})
	require.ErrorIs(t, err, objstore.ErrExists)
}

func testLarge(t *testing.T, o Options, s objstore.Store) {
	k, data := key(s, "large"), seededBytes(o.Large+12_345, 3)
	info, err := s.Put(t.Context(), k, objstore.NewBytesBody(data),
		objstore.PutOptions{
			IfAbsent:    true,
			CRC32C:      objstore.CRC32C(data),
			HasCRC:      true,
			ContentType: "application/octet-stream",
		})
	require.NoError(t, err)
	require.EqualValues(t, len(data), info.Bytes)
	require.True(t, bytes.Equal(data, get(t, s, k, 0, -1)))
	require.True(t, bytes.Equal(data[o.Large-100:o.Large+100], get(t, s, k, o.Large-100, 200)))
	info, err = s.Head(t.Context(), k)
	require.NoError(t, err)
	require.EqualValues(t, len(data), info.Bytes)
	if info.HasCRC {
		require.Equal(t, objstore.CRC32C(data), info.CRC32C)
	}
}

func testMissing(t *testing.T, o Options, s objstore.Store) {
	k := key(s, "no", "such", "object")
	_, err := s.Get(t.Context(), k, 0, -1)
	require.ErrorIs(t, err, objstore.ErrNotFound)
	require.False(t, objstore.IsRetriable(err))
	_, err = s.Get(t.Context(), k, 10, 10)
	require.ErrorIs(t, err, objstore.ErrNotFound)
	_, err = s.Head(t.Context(), k)
	require.ErrorIs(t, err, objstore.ErrNotFound)
	if o.Folders {
		return
	}
	put(t, s, key(s, "no", "other"), []byte("x"))
	_, err = s.Head(t.Context(), key(s, "no"))
	require.ErrorIs(t, err, objstore.ErrNotFound, "a folder is no object")
	_, err = s.Get(t.Context(), key(s, "no"), 0, -1)
	require.ErrorIs(t, err, objstore.ErrNotFound, "a folder is no object")
}

func testIfAbsent(t *testing.T, _ Options, s objstore.Store) {
	k, o := key(s, "claims", "first"), objstore.PutOptions{IfAbsent: true}
	_, err := s.Put(t.Context(), k, objstore.NewBytesBody([]byte("one")), o)
	require.NoError(t, err)
	for range 2 {
		_, err = s.Put(t.Context(), k, objstore.NewBytesBody([]byte("two")), o)
		require.ErrorIs(t, err, objstore.ErrExists)
		require.False(t, objstore.IsRetriable(err))
		require.Equal(t, "one", string(get(t, s, k, 0, -1)))
	}
	require.NoError(t, s.Delete(t.Context(), k))
	_, err = s.Put(t.Context(), k, objstore.NewBytesBody([]byte("three")), o)
	require.NoError(t, err)
	require.Equal(t, "three", string(get(t, s, k, 0, -1)))
}

func testIfAbsentLarge(t *testing.T, o Options, s objstore.Store) {
	k, data := key(s, "claims", "large"), seededBytes(o.Large+1, 4)
	put(t, s, k, []byte("small and first"))
	_, err := s.Put(t.Context(), k, objstore.NewBytesBody(data), objstore.PutOptions{IfAbsent: true})
	require.ErrorIs(t, err, objstore.ErrExists)
	require.Equal(t, "small and first", string(get(t, s, k, 0, -1)))
}

func testConcurrentIfAbsent(t *testing.T, o Options, s objstore.Store) {
	for _, size := range []int64{100, o.Large + 1} {
		k := key(s, "race", fmt.Sprint(size))
		var wg sync.WaitGroup
		var won atomic.Int64
		winner := int64(-1)
		for i := range int64(6) {
			wg.Go(func() {
				_, err := s.Put(t.Context(), k, objstore.NewBytesBody(seededBytes(size, uint64(i))),
					objstore.PutOptions{IfAbsent: true})
				switch {
				case err == nil:
					won.Add(1)
					atomic.StoreInt64(&winner, i)
				case !objstore.IsRetriable(err):
					// A put that loses the race must fail with ErrExists or with a retriable error.
					if !isExists(err) {
						t.Errorf("put: %v", err)
					}
				}
			})
		}
		wg.Wait()
		require.EqualValues(t, 1, won.Load(), "of size %d", size)
		require.True(t, bytes.Equal(seededBytes(size, uint64(winner)), get(t, s, k, 0, -1)))
	}
}

func testReplace(t *testing.T, _ Options, s objstore.Store) {
	k := key(s, "replaced")
	put(t, s, k, seededBytes(5000, 5))
	put(t, s, k, []byte("short"))
	require.Equal(t, "short", string(get(t, s, k, 0, -1)))
	require.Equal(t, []string{k}, list(t, s, key(s, "replaced"), ""))
}

func testReaderSurvivesDelete(t *testing.T, _ Options, s objstore.Store) {
	k, data := key(s, "read-while-deleted"), seededBytes(3000, 6)
	put(t, s, k, data)
	r, err := s.Get(t.Context(), k, 0, -1)
	require.NoError(t, err)
	require.NoError(t, s.Delete(t.Context(), k))
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Equal(data, b))
	require.NoError(t, r.Close())
}

func testChecksum(t *testing.T, o Options, s objstore.Store) {
	for _, size := range []int64{1000, o.Large + 1000} {
		k, data := key(s, "checked", fmt.Sprint(size)), seededBytes(size, 7)
		_, err := s.Put(t.Context(), k, objstore.NewBytesBody(data), objstore.PutOptions{
			IfAbsent: true,
			CRC32C:   objstore.CRC32C(data) ^ 1,
			HasCRC:   true,
		})
		require.ErrorIs(t, err, objstore.ErrChecksum)
		_, err = s.Head(t.Context(), k)
		require.ErrorIs(t, err, objstore.ErrNotFound, "nothing stays behind")
		_, err = s.Put(t.Context(), k, objstore.NewBytesBody(data), objstore.PutOptions{
			IfAbsent: true,
			CRC32C:   objstore.CRC32C(data),
			HasCRC:   true,
		})
		require.NoError(t, err)
	}
}

// shortBody claims more bytes than it has.
type shortBody struct {
	objstore.Body
	size int64
}

func (b shortBody) Size() int64 { return b.size }

func testShortBody(t *testing.T, _ Options, s objstore.Store) {
	k := key(s, "short-body")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := s.Put(ctx, k, shortBody{objstore.NewBytesBody(seededBytes(1000, 8)), 2000}, objstore.PutOptions{})
	require.Error(t, err)
	_, err = s.Head(t.Context(), k)
	require.ErrorIs(t, err, objstore.ErrNotFound)
}

func testErrors(t *testing.T, _ Options, s objstore.Store) {
	_, err := s.Head(t.Context(), key(s, "nothing-here"))
	var e *objstore.Error
	require.ErrorAs(t, err, &e)
	require.Equal(t, objstore.VerbHead, e.Op)
	require.Equal(t, key(s, "nothing-here"), e.Key)
	require.Equal(t, s.Location().Bucket, e.Bucket)
	require.Equal(t, s.Location().Endpoint, e.Endpoint)
	require.Contains(t, err.Error(), "nothing-here")
}

func testCancelled(t *testing.T, _ Options, s objstore.Store) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	k := key(s, "cancelled")
	_, err := s.Put(ctx, k, objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
	require.ErrorIs(t, err, context.Canceled)
	require.False(t, objstore.IsRetriable(err))
	_, err = s.Get(ctx, k, 0, -1)
	require.ErrorIs(t, err, context.Canceled)
	_, err = s.Head(ctx, k)
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, s.Delete(ctx, k), context.Canceled)
	for _, err := range s.List(ctx, k, "") {
		require.ErrorIs(t, err, context.Canceled)
	}
	_, err = s.Head(t.Context(), k)
	require.ErrorIs(t, err, objstore.ErrNotFound)
}

func testConcurrentUse(t *testing.T, o Options, s objstore.Store) {
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for j := range 5 {
				k := key(s, "shared", fmt.Sprint(i%2), fmt.Sprintf("%d-%d", i, j))
				data := seededBytes(2000, uint64(i*100+j))
				_, err := s.Put(t.Context(), k, objstore.NewBytesBody(data), objstore.PutOptions{IfAbsent: true})
				for range 10 { // retry, as objstore.Guard does
					if !errors.Is(err, objstore.ErrConflict) && !(o.DeniesRaces && errors.Is(err, objstore.ErrAccess)) {
						break
					}
					_, err = s.Put(t.Context(), k, objstore.NewBytesBody(data), objstore.PutOptions{IfAbsent: true})
				}
				if err != nil {
					t.Errorf("put: %v", err)
					return
				}
				b, err := objstore.ReadRange(t.Context(), s, k, 100, 500)
				if err != nil || !bytes.Equal(b, data[100:600]) {
					t.Errorf("get: %v", err)
				}
				if err := s.Delete(t.Context(), k); err != nil {
					t.Errorf("delete: %v", err)
				}
			}
		})
	}
	wg.Wait()
	require.Empty(t, list(t, s, key(s, "shared/"), ""))
}

func testSameObject(t *testing.T, _ Options, s objstore.Store) {
	k, data := key(s, "same"), seededBytes(4000, 9)
	crc := objstore.CRC32C(data)
	_, err := s.Put(t.Context(), k, objstore.NewBytesBody(data), objstore.PutOptions{CRC32C: crc, HasCRC: true})
	require.NoError(t, err)
	for _, c := range []struct {
		size int64
		crc  uint32
		want bool
	}{{4000, crc, true}, {4000, crc + 1, false}, {3999, crc, false}} {
		same, err := objstore.ObjectMatches(t.Context(), s, k, c.size, c.crc)
		require.NoError(t, err)
		require.Equal(t, c.want, same)
	}
	_, err = objstore.ObjectMatches(t.Context(), s, key(s, "absent"), 1, 1)
	require.ErrorIs(t, err, objstore.ErrNotFound)
}

func testAbortUploadsOnEmptyStore(t *testing.T, _ Options, s objstore.Store) {
	n, err := objstore.AbortUploads(t.Context(), s, key(s, ""), func(string) bool { return true })
	require.NoError(t, err)
	require.Zero(t, n)
}

func testReadHelpers(t *testing.T, _ Options, s objstore.Store) {
	k, data := key(s, "helped"), seededBytes(1000, 10)
	put(t, s, k, data)
	b, err := objstore.ReadRange(t.Context(), s, k, 990, 10)
	require.NoError(t, err)
	require.Equal(t, data[990:], b)
	_, err = objstore.ReadRange(t.Context(), s, k, 990, 11)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	b, err = objstore.ReadAll(t.Context(), s, k, 1000)
	require.NoError(t, err)
	require.Equal(t, data, b)
	_, err = objstore.ReadAll(t.Context(), s, k, 999)
	require.ErrorIs(t, err, objstore.ErrTooLarge)
	require.NoError(t, objstore.Probe(t.Context(), s))
}

func testClose(t *testing.T, _ Options, s objstore.Store) {
	put(t, s, key(s, "before-close"), []byte("x"))
	require.NoError(t, s.Close())
	require.NoError(t, s.Close())
	require.NotEmpty(t, s.Location().Scheme)
	require.False(t, strings.HasSuffix(s.Location().Prefix, "/"))
}

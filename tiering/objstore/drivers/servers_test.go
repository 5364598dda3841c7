package drivers_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/minio"
	"strandline/tiering/objstore/objstoretest"
	"strandline/tiering/objstore/s3"
	"strandline/tiering/objstore/s3proto"
)

// TestMain drops the machine's AWS_CA_BUNDLE, which each of the many drivers would parse.
func TestMain(m *testing.M) {
	if err := os.Unsetenv("AWS_CA_BUNDLE"); err != nil {
		panic(err)
	}
	m.Run()
}

func config(m *objstoretest.Server, bucket string) httpstore.Config {
	return httpstore.Config{
		Bucket:          bucket,
		Prefix:          "pre/fix",
		Endpoint:        m.Endpoint,
		PathStyle:       true,
		AccessKeyID:     m.AccessKey,
		SecretAccessKey: m.SecretKey,
		PartBytes:       httpstore.MinPartBytes,
	}
}

// driver is one of the drivers of the protocol.
type driver struct {
	name string
	make func(ctx context.Context, cfg httpstore.Config) (bucket, error)
}

type bucket interface {
	objstore.Store
	objstore.PartUploader
}

var both = []driver{
	{"aws", func(ctx context.Context, cfg httpstore.Config) (bucket, error) { return s3.Open(ctx, cfg) }},
	{"minio", func(ctx context.Context, cfg httpstore.Config) (bucket, error) { return minio.Open(ctx, cfg) }},
}

func eachDriver(t *testing.T, test func(*testing.T, driver)) {
	for _, d := range both {
		t.Run(d.name, func(t *testing.T) { test(t, d) })
	}
}

func (d driver) open(t testing.TB, cfg httpstore.Config) bucket {
	t.Helper()
	s, err := d.make(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// TestOnSeaweedFS comes first, so that its server warms up during the other tests.
func TestOnSeaweedFS(t *testing.T) {
	m := objstoretest.StartSeaweedFS(t)
	t.Parallel()
	contract(t, m, "", objstoretest.Options{Folders: true})
}

// TestOnMinIO and TestOnVersity run what needs a real store against one server
// each. (versitygw checks conditions and checksums as MinIO does, and takes any
// storage class.)
func TestOnMinIO(t *testing.T) {
	m := objstoretest.StartMinIO(t)
	eachDriver(t, func(t *testing.T, d driver) {
		onServer(t, m, d, quirks{deniesRaces: true, checksStorageClass: true}, true)
		t.Run("Dialects", func(t *testing.T) { dialects(t, m, d) })
		t.Run("KMSKey", func(t *testing.T) { kmsKey(t, m, d) })
		t.Run("StoresOwnEncryption", func(t *testing.T) { storesOwnEncryption(t, m, d) })
		t.Run("VersionedBuckets", func(t *testing.T) { versionedBuckets(t, m, d) })
		t.Run("LifecycleRules", func(t *testing.T) { lifecycleRules(t, m, d) })
		t.Run("ActionsAreThoseUsed", func(t *testing.T) { actionsAreThoseUsed(t, m, d) })
	})
}

func TestOnVersity(t *testing.T) {
	m := objstoretest.StartVersity(t)
	eachDriver(t, func(t *testing.T, d driver) { onServer(t, m, d, quirks{}, os.Getenv("STRANDLINE_LONG") == "1") })
}

// Garage has no conditional writes, so it cannot decide a race.
func TestOnGarage(t *testing.T) {
	contract(t, objstoretest.StartGarage(t), "ignores conditional writes",
		objstoretest.Options{Except: []string{"OneOfManyConcurrentPuts"}})
}

// contract runs the suite and every checksum with each driver, after the
// inspection that a broker makes at start.
func contract(t *testing.T, m *objstoretest.Server, warning string, o objstoretest.Options) {
	o.Large, o.Many = httpstore.MinPartBytes, 70
	prefixes := 0
	eachDriver(t, func(t *testing.T, d driver) {
		open := func(t *testing.T, sum s3proto.Checksum) (bucket, *objstore.Guard) {
			prefixes++
			cfg := config(m, objstoretest.SharedBucket)
			cfg.Prefix, cfg.Checksum, cfg.PageKeys = fmt.Sprint("tests/", prefixes), string(sum), 20
			s := d.open(t, cfg)
			g := objstore.NewGuard(s, objstore.GuardConfig{})
			inspect(t, g)
			return s, g
		}
		objstoretest.Run(t, o, func(t *testing.T) objstore.Store {
			s, g := open(t, s3proto.ChecksumAuto)
			requireWarning(t, g, warning)
			return s
		})
		for _, sum := range []s3proto.Checksum{"crc32c", "sha256", "md5", "none"} {
			t.Run(string(sum), func(t *testing.T) {
				_, g := open(t, sum)
				work(t, g, 100, len(twoParts))
			})
		}
	})
}

// quirks lists the differences between servers.
type quirks struct {
	deniesRaces, checksStorageClass bool
}

// onServer runs everything, or what differs between servers.
func onServer(t *testing.T, m *objstoretest.Server, d driver, q quirks, everything bool) {
	sums := []s3proto.Checksum{s3proto.ChecksumAuto, s3proto.ChecksumMD5}
	if everything {
		sums = append(sums, s3proto.ChecksumCRC32C, s3proto.ChecksumSHA256, s3proto.ChecksumNone)
		t.Run("UploadMemory", func(t *testing.T) { uploadMemory(t, m, d) })
		t.Run("FaultsOnTheWay", func(t *testing.T) { faultsOnTheWay(t, m, d) })
	}
	t.Run("Suite", func(t *testing.T) { suite(t, m, d, q, sums) })
	t.Run("LacksNothing", func(t *testing.T) {
		g := objstore.NewGuard(d.open(t, config(m, m.NewBucket(t))), objstore.GuardConfig{})
		inspect(t, g)
		require.Equal(t, objstore.Traits{Checksum: "crc32c"}, g.Traits())
	})
	t.Run("BodyIsReadOnce", func(t *testing.T) { bodyIsReadOnce(t, m, d) })
	t.Run("InterruptedUploads", func(t *testing.T) { interruptedUploads(t, m, d) })
	t.Run("WrongSettings", func(t *testing.T) { wrongSettings(t, m, d, q) })
}

func suite(t *testing.T, m *objstoretest.Server, d driver, q quirks, sums []s3proto.Checksum) {
	for _, sum := range sums {
		t.Run(string(sum), func(t *testing.T) {
			o := objstoretest.Options{
				Large:         httpstore.MinPartBytes,
				DeniesRaces:   q.deniesRaces,
				Many:          170,
				Brief:         sum != s3proto.ChecksumAuto,
				SkipChecksums: sum == s3proto.ChecksumNone,
			}
			objstoretest.Run(t, o, func(t *testing.T) objstore.Store {
				cfg := config(m, m.NewBucket(t))
				cfg.Checksum, cfg.PageKeys = string(sum), 50
				return d.open(t, cfg)
			})
		})
	}
	t.Run("guarded", func(t *testing.T) {
		objstoretest.Run(t, objstoretest.Options{Large: httpstore.MinPartBytes, Brief: true},
			func(t *testing.T) objstore.Store {
				return objstore.NewGuard(d.open(t, config(m, m.NewBucket(t))),
					objstore.GuardConfig{BackoffMin: time.Millisecond})
			})
	})
}

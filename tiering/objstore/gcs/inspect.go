package gcs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"strandline/internal/finding"
	"strandline/tiering/objstore"
)

// Inspect implements objstore.Inspector. It reads the bucket's settings. Google always honours conditional writes.
func (s *Store) Inspect(ctx context.Context, _ string, _ []byte, _ string) error {
	var bucket struct {
		Versioning       struct{ Enabled bool }
		SoftDeletePolicy struct {
			RetentionDurationSeconds int64 `json:",string"`
		}
	}
	var found objstore.Traits
	err := s.call(ctx, request{op: objstore.VerbGet, method: http.MethodGet, path: s.bucketPath()},
		"storage#bucket", &bucket)
	if errors.Is(err, objstore.ErrAccess) {
		found.Warn(objstore.CodeSoftDelete,
			"the bucket may have soft delete, which by default keeps and bills deleted objects for 7 days; "+
				"grant storage.buckets.get, so that the broker can check")
	} else if err != nil {
		return err
	}
	if seconds := bucket.SoftDeletePolicy.RetentionDurationSeconds; seconds > 0 {
		found.Warn(
			objstore.CodeSoftDelete,
			fmt.Sprintf(
				"the bucket has soft delete, so deleted segments and bundles are billed and can be restored for %d days; "+
					"switch it off with `gcloud storage buckets update gs://%s --clear-soft-delete`",
				seconds/(24*60*60),
				s.Config.Bucket,
			),
		)
	}
	if bucket.Versioning.Enabled {
		found.Warn(
			objstore.CodeKeepsVersions,
			"the bucket keeps versions, so deleted objects are billed until they expire; "+objstore.VersionsAdvice,
		)
	}
	s.warnings.Store(found.Warnings)
	s.keepsDeleted.Store(bucket.SoftDeletePolicy.RetentionDurationSeconds > 0 || bucket.Versioning.Enabled)
	return nil
}

// Traits implements objstore.Inspector.
func (s *Store) Traits() objstore.Traits {
	warnings, _ := s.warnings.Load().([]finding.Finding)
	return objstore.Traits{Checksum: "crc32c", KeepsDeleted: s.keepsDeleted.Load(), Warnings: slices.Clone(warnings)}
}

var _ objstore.Inspector = (*Store)(nil)

package azure

import (
	"context"
	"net/http"
	"strings"

	"strandline/tiering/objstore"
)

// Inspect implements objstore.Inspector. It reads the account's settings if the identity may. Azure always honours
// conditional writes.
func (s *Store) Inspect(ctx context.Context, _ string, _ []byte, _ string) error {
	properties, err := s.account.GetProperties(ctx, nil)
	if err == nil {
		s.softDelete.Store(valueOf(valueOf(properties.DeleteRetentionPolicy).Enabled))
	}
	if err = s.wrapError(ctx, objstore.VerbGet, "", err); objstore.IsRetriable(err) {
		return err
	}
	return nil
}

// recordAccountSettings detects soft delete and versioning in a successful response. That needs no right on the
// account.
func (s *Store) recordAccountSettings(r *http.Request, resp *http.Response) {
	if permanent := resp.Header.Get("X-Ms-Delete-Type-Permanent"); permanent != "" {
		s.softDelete.Store(permanent == "false")
	}
	if r.Method == http.MethodPut && !r.URL.Query().Has("blockid") {
		s.versioning.Store(resp.Header.Get("X-Ms-Version-Id") != "")
	}
}

// Traits implements objstore.Inspector.
func (s *Store) Traits() objstore.Traits {
	t := objstore.Traits{Checksum: "md5", KeepsDeleted: s.softDelete.Load() || s.versioning.Load()}
	if s.softDelete.Load() {
		t.Warn(
			objstore.CodeSoftDelete,
			"the account has soft delete, so deleted segments and bundles are billed and can be restored until its retention ends; "+
				"switch off soft delete for blobs",
		)
	}
	if s.versioning.Load() {
		t.Warn(
			objstore.CodeKeepsVersions,
			"the account keeps versions, so deleted objects are billed until they expire; "+objstore.VersionsAdvice,
		)
	}
	if strings.EqualFold(s.Config.StorageClass, "Archive") {
		t.Warn(
			objstore.CodeArchives,
			"remote.store.storage.class=Archive archives objects, and the broker cannot read them until they are restored; choose Hot, Cool or Cold",
		)
	}
	return t
}

var _ objstore.Inspector = (*Store)(nil)

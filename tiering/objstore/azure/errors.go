package azure

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

const (
	credentialsRemedy = "check the workload identity or managed identity, or the account's key in remote.store.secret.access.key, and the clock of this machine"
	accessRemedy      = "the identity needs the role Storage Blob Data Contributor on this container, and the account's firewall must admit this machine"
	accountKeyRemedy  = "check the account's key in remote.store.secret.access.key; the account must allow shared keys, and its firewall must admit this machine"
	keyRemedy         = "check remote.store.kms.key.id; the encryption scope and its key must be enabled, and the account's identity needs the role Key Vault Crypto Service Encryption User on the key"
	protectedRemedy   = "remove the blob's lease, snapshots, legal hold or immutability policy"
)

var diagnosisByCode = map[bloberror.Code]httpstore.Diagnosis{
	bloberror.BlobNotFound: {Class: objstore.ErrNotFound},
	bloberror.ContainerNotFound: {
		Class: objstore.ErrNoBucket, Remedy: "create the container or correct remote.store.url",
	},
	bloberror.BlobAlreadyExists: {Class: objstore.ErrExists},
	bloberror.ConditionNotMet:   {Class: objstore.ErrExists},
	// another write to the blob discarded the uncommitted blocks
	bloberror.InvalidBlockList: {Class: objstore.ErrConflict},
	bloberror.MD5Mismatch:      {Class: objstore.ErrChecksum},
	bloberror.BlobArchived:     {Class: objstore.ErrArchived, Remedy: httpstore.ArchivedRemedy},
	bloberror.BlobBeingRehydrated: {
		Class: objstore.ErrArchived, Remedy: "wait until Azure has rehydrated the blob",
	},
	bloberror.AuthenticationFailed:      {Class: objstore.ErrBadCredentials, Remedy: credentialsRemedy},
	bloberror.InvalidAuthenticationInfo: {Class: objstore.ErrBadCredentials, Remedy: credentialsRemedy},
	bloberror.LeaseIDMissing:            {Class: objstore.ErrAccess, Remedy: protectedRemedy},
	bloberror.SnapshotsPresent:          {Class: objstore.ErrAccess, Remedy: protectedRemedy},
	bloberror.BlobImmutableDueToPolicy:  {Class: objstore.ErrAccess, Remedy: protectedRemedy},
	"BlobImmutableDueToLegalHold":       {Class: objstore.ErrAccess, Remedy: protectedRemedy},
	bloberror.RequestBodyTooLarge:       {Class: objstore.ErrInvalid, Remedy: "lower remote.store.part.size.bytes"},
}

func (s *Store) diagnoseResponse(status int, code, refusedHeader string) httpstore.Diagnosis {
	if status == http.StatusBadRequest &&
		(strings.EqualFold(refusedHeader, "x-ms-access-tier") || strings.Contains(code, "Tier")) {
		return httpstore.Diagnosis{Class: objstore.ErrInvalid, Remedy: "correct remote.store.storage.class"}
	}
	if diagnosis, known := diagnosisByCode[bloberror.Code(code)]; known {
		return diagnosis
	}
	// Keys and scopes have many codes, such as KeyVaultEncryptionKeyNotFound and
	// RequestForbiddenByContainerEncryptionPolicy.
	if httpstore.IsPermanentStatus(status) &&
		(strings.HasPrefix(code, "KeyVault") || strings.Contains(code, "Encryption")) {
		return httpstore.Diagnosis{Class: objstore.ErrEncryptionKey, Remedy: keyRemedy}
	}
	if s.Config.AccessKeyID != "" { // roles do not apply to an account's key
		return httpstore.DiagnoseStatus(status, accountKeyRemedy)
	}
	return httpstore.DiagnoseStatus(status, accessRemedy)
}

// wrapError turns an error of the SDK into an *objstore.Error; nil stays nil. The SDK's messages span many lines, so it
// shortens them to one.
func (s *Store) wrapError(ctx context.Context, op objstore.Verb, key string, err error) error {
	var diagnosis httpstore.Diagnosis
	if errors.Is(err, errNoToken) {
		diagnosis = httpstore.Diagnosis{Class: objstore.ErrNoCredentials, Remedy: credentialsRemedy}
		if failure, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok &&
			!httpstore.IsPermanentStatus(valueOf(failure.RawResponse).StatusCode) {
			diagnosis = httpstore.IssuerFails
		}
		err = fmt.Errorf("%.1000s", strings.Join(strings.Fields(err.Error()), " "))
	} else if failure, ok := errors.AsType[*azcore.ResponseError](err); ok {
		var body struct{ Message, HeaderName string }
		_ = runtime.UnmarshalAsXML(failure.RawResponse, &body) // the body is optional
		diagnosis = s.diagnoseResponse(failure.StatusCode, failure.ErrorCode, body.HeaderName)
		if failure.ErrorCode == "" && valueOf(failure.RawResponse).Header.Get("X-Ms-Request-Id") == "" {
			diagnosis.Remedy = httpstore.ErrorPageRemedy(failure.StatusCode)
		}
		message, _, _ := strings.Cut(body.Message, "\n")
		err = fmt.Errorf("%d %s: %.500q", failure.StatusCode, failure.ErrorCode, message)
	}
	return s.RequestError(ctx, op, key, err, diagnosis)
}

// checkResponse rejects a response that does not come from Azure, if it could be mistaken for a result.
func (s *Store) checkResponse(r *http.Request, resp *http.Response) error {
	success := resp.StatusCode/100 == 2
	if (success || resp.StatusCode == http.StatusNotFound) && resp.Header.Get("X-Ms-Request-Id") == "" {
		return httpstore.InvalidResponseError{Status: resp.StatusCode, Detail: "it has no x-ms-request-id"}
	}
	if isDownload := success && r.Method == http.MethodGet && !r.URL.Query().Has("comp"); !isDownload {
		resp.Body = http.MaxBytesReader(nil, resp.Body, httpstore.ListPageBytesMax) // the SDK reads it into memory
	}
	if success {
		s.recordAccountSettings(r, resp)
	}
	return nil
}

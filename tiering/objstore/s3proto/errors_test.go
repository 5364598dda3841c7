package s3proto

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARefusalThatHeadersMayCauseIsTriedWithOthers(t *testing.T) {
	for response, want := range map[ErrorResponse]bool{
		{Status: http.StatusBadRequest, Code: "InvalidDigest"}:                true,
		{Status: http.StatusNotImplemented}:                                   true,
		{Status: http.StatusBadRequest, Message: "Content-MD5 is missing"}:    true,
		{Status: http.StatusBadRequest, Code: "AnyOther"}:                     true,
		{Status: http.StatusForbidden, Code: "SignatureDoesNotMatch"}:         true,
		{Status: http.StatusForbidden, Code: "AccessDenied"}:                  false,
		{Status: http.StatusBadRequest, Code: "InvalidStorageClass"}:          false,
		{Status: http.StatusBadRequest, Code: "AuthorizationHeaderMalformed"}: false,
		{Status: http.StatusNotImplemented, Code: "KMS.DisabledException"}:    false,
	} {
		require.Equal(t, want, response.rejectsHeaders(), response)
	}
}

func TestOnlyAWrongRegionNamesTheRightOne(t *testing.T) {
	const remedy = "set remote.store.region=eu-west-1"
	require.Equal(t, remedy, ErrorResponse{Code: "PermanentRedirect", Region: "eu-west-1"}.diagnose().Remedy)
	require.Equal(t, remedy, ErrorResponse{Status: http.StatusMovedPermanently, Region: "eu-west-1"}.diagnose().Remedy)
	require.NotEqual(t, remedy, ErrorResponse{Code: "AccessDenied", Region: "eu-west-1"}.diagnose().Remedy)
}

package gcs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

const (
	credentialsRemedy = "check the workload identity or the machine's service account, or name a credentials file in GOOGLE_APPLICATION_CREDENTIALS; a pod on GKE also needs GCE_METADATA_HOST=169.254.169.254"
	accessRemedy      = "the identity needs storage.objects.get, create, delete and list on this bucket, as in roles/storage.objectUser"
	keyRemedy         = "check remote.store.kms.key.id; the key must be enabled, and the project's Cloud Storage service agent needs roles/cloudkms.cryptoKeyEncrypterDecrypter on it"
)

const errorBodyBytesMax = 64 << 10

// errorResponse is a response with an error status.
type errorResponse struct {
	status          int
	reason, message string
	// isJSON is false for the errors of downloads, which are plain text, and for those of proxies.
	isJSON bool
	// isPage is set if the body is HTML, as from a proxy.
	isPage bool
}

func (e errorResponse) Error() string {
	return fmt.Sprintf("%d %s: %.500q", e.status, e.reason, e.message)
}

func readErrorResponse(resp *http.Response) errorResponse {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, errorBodyBytesMax)) // without a body, the status decides
	e := errorResponse{status: resp.StatusCode, reason: http.StatusText(resp.StatusCode), message: string(text)}
	e.isPage = strings.HasPrefix(http.DetectContentType(text), "text/html")
	var body struct {
		Error struct {
			Code    int
			Message string
			Errors  []struct{ Reason string }
		}
	}
	if e.isJSON = json.Unmarshal(text, &body) == nil && body.Error.Code == resp.StatusCode; e.isJSON {
		e.message = body.Error.Message
	}
	if len(body.Error.Errors) > 0 {
		e.reason = body.Error.Errors[0].Reason
	}
	return e
}

// diagnose classifies the response. A denied key, a wrong checksum and a missing bucket share their reasons (forbidden,
// invalid and notFound) with other errors, so only the message identifies them.
func (e errorResponse) diagnose(r request) httpstore.Diagnosis {
	switch e.status {
	case http.StatusBadRequest, http.StatusForbidden:
		switch {
		case strings.HasPrefix(e.reason, "cloudKms"), strings.Contains(e.message, "Cloud KMS"):
			return httpstore.Diagnosis{Class: objstore.ErrEncryptionKey, Remedy: keyRemedy}
		case strings.Contains(e.message, "calculated CRC32C"):
			return httpstore.Diagnosis{Class: objstore.ErrChecksum}
		case e.reason == "rateLimitExceeded":
			return httpstore.Diagnosis{Class: objstore.ErrThrottled}
		case e.reason == "retentionPolicyNotMet", e.reason == "objectUnderActiveHold":
			return httpstore.Diagnosis{Class: objstore.ErrAccess, Remedy: "use a bucket without a retention policy or holds"}
		}
	case http.StatusUnauthorized:
		return httpstore.Diagnosis{Class: objstore.ErrBadCredentials, Remedy: credentialsRemedy}
	case http.StatusNotFound:
		switch {
		case !e.isJSON:
			return httpstore.Diagnosis{Class: objstore.ErrUnavailable, Remedy: httpstore.GatewayRemedy}
		case r.op == objstore.VerbList, r.op == objstore.VerbPut, strings.Contains(e.message, "bucket does not exist"):
			return httpstore.Diagnosis{Class: objstore.ErrNoBucket, Remedy: httpstore.BucketRemedy}
		}
		return httpstore.Diagnosis{Class: objstore.ErrNotFound}
	case http.StatusPreconditionFailed:
		if r.query.Has("ifGenerationMatch") && e.reason != "orgPolicyConstraintFailed" {
			return httpstore.Diagnosis{Class: objstore.ErrExists}
		}
	case http.StatusGone: // Google lost the state of the upload
		return httpstore.Diagnosis{Class: objstore.ErrUnavailable}
	}
	diagnosis := httpstore.DiagnoseStatus(e.status, accessRemedy)
	if e.isPage {
		diagnosis.Remedy = httpstore.ErrorPageRemedy(e.status)
	}
	return diagnosis
}

func diagnoseTokenError(err error) httpstore.Diagnosis {
	failure, _ := errors.AsType[httpstore.CredentialsError](err)
	if errors.Is(err, errNoCredentials) || httpstore.IsPermanentStatus(failure.Status) {
		return httpstore.Diagnosis{Class: objstore.ErrNoCredentials, Remedy: credentialsRemedy}
	}
	return httpstore.IssuerFails
}

// checkResponse rejects a download that does not come from the store, such as a gateway's page.
func checkResponse(r *http.Request, resp *http.Response) error {
	if resp.StatusCode/100 == 2 && r.URL.Query().Get("alt") == "media" && resp.Header.Get("X-Goog-Generation") == "" {
		return httpstore.InvalidResponseError{Status: resp.StatusCode, Detail: "it names no generation of the object"}
	}
	return nil
}

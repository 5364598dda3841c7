package s3proto

import (
	"errors"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// Encryption returns what each upload asks for: the value of x-amz-server-side-encryption, and the KMS key. Without a
// method, the bucket's default applies. Without a key, the store chooses it.
func (s *Session) Encryption() (method, keyID string) {
	switch setting := s.Config.KMSKeyID; setting {
	case "", httpstore.EncryptionAES256, httpstore.EncryptionKMS:
		return setting, ""
	default:
		return httpstore.EncryptionKMS, setting
	}
}

// addEncryptionAdvice returns the remedy for a refusal. A policy that demands a kind of encryption answers with a plain
// AccessDenied, and sees only the requests that begin an object.
func (s *Session) addEncryptionAdvice(op objstore.Verb, a ErrorResponse, found diagnosis) string {
	blamesKey := errors.Is(found.Class, objstore.ErrEncryptionKey)
	switch {
	case op != objstore.VerbPut && op != objstore.VerbBegin:
	case blamesKey && s.Config.KMSKeyID == httpstore.EncryptionAES256:
		return "remote.store.kms.key.id asks for the store's own encryption; set that up in the store, or remove the setting"
	case blamesKey || a.Code != "AccessDenied":
	case s.Config.KMSKeyID == "":
		return found.Remedy + "; if a policy demands encrypted uploads, set remote.store.kms.key.id=AES256 " +
			"for the store's own encryption, or to the ARN of the policy's KMS key"
	default:
		return found.Remedy + "; if a policy demands another encryption, set remote.store.kms.key.id " +
			"to AES256 or to the ARN of its KMS key"
	}
	return found.Remedy
}

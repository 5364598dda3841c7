package drivers_test

import (
	"testing"

	miniogo "github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/objstoretest"
)

func kmsKey(t *testing.T, m *objstoretest.Server, d driver) {
	cfg := config(m, m.NewBucket(t))
	for _, content := range [][]byte{[]byte("small"), twoParts} {
		cfg.KMSKeyID = objstoretest.MinIOKMSKey
		s := d.open(t, cfg)
		require.NoError(t, putBytes(t, s, "k", content))
		stored, err := m.Client().StatObject(t.Context(), cfg.Bucket, "k", miniogo.StatObjectOptions{})
		require.NoError(t, err)
		require.Contains(t, stored.Metadata.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"), cfg.KMSKeyID)
		work(t, s, len(content))

		cfg.KMSKeyID = "unknown"
		require.ErrorIs(t, putBytes(t, d.open(t, cfg), "k", content), objstore.ErrEncryptionKey)
	}
}

func TestKMSErrorsOfAWS(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		for _, c := range []struct {
			status        int
			code, message string
			want          error
		}{
			{400, "KMS.DisabledException", "", objstore.ErrEncryptionKey},
			{403, "AccessDenied", "not authorized to perform: kms:GenerateDataKey", objstore.ErrEncryptionKey},
			{400, "KMS.ThrottlingException", "", objstore.ErrThrottled},
			{500, "KMS.KMSInternalException", "", objstore.ErrUnavailable},
		} {
			cfg, requests := stub(t, page(c.status, "<Error><Code>"+c.code+"</Code><Message>"+c.message+"</Message></Error>"))
			require.ErrorIs(t, putBytes(t, d.open(t, cfg), "k", []byte("x")), c.want)
			require.EqualValues(t, 1, requests.Load(), "no other headers are tried")
		}
	})
}

func storesOwnEncryption(t *testing.T, m *objstoretest.Server, d driver) {
	cfg := config(m, m.NewBucket(t))
	for _, content := range [][]byte{[]byte("small"), twoParts} {
		for _, method := range []string{"AES256", "aws:kms"} {
			cfg.KMSKeyID = method
			s := d.open(t, cfg)
			require.NoError(t, putBytes(t, s, "k", content))
			stored, err := m.Client().StatObject(t.Context(), cfg.Bucket, "k", miniogo.StatObjectOptions{})
			require.NoError(t, err)
			require.Equal(t, method, stored.Metadata.Get("X-Amz-Server-Side-Encryption"))
			work(t, s, len(content))
		}
	}
}

func TestADeniedUploadNamesTheSettingForEncryption(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		cfg, _ := stub(t, answer(403, "AccessDenied"))
		cfg.PartBytes = httpstore.MinPartBytes
		for _, content := range [][]byte{[]byte("small"), twoParts} {
			require.Contains(t, objstore.Remedy(putBytes(t, d.open(t, cfg), "k", content)), "remote.store.kms.key.id=AES256")
		}
		require.NotContains(t, objstore.Remedy(objstore.Probe(t.Context(), d.open(t, cfg))), "encrypt")
		cfg.KMSKeyID = "AES256"
		require.Contains(t, objstore.Remedy(putBytes(t, d.open(t, cfg), "k", nil)), "another encryption")

		cfg, _ = stub(t, page(501, "<Error><Code>NotImplemented</Code>"+
			"<Message>Server side encryption specified but KMS is not configured</Message></Error>"))
		cfg.KMSKeyID = "AES256"
		require.Contains(t, objstore.Remedy(putBytes(t, d.open(t, cfg), "k", nil)), "set that up in the store")
	})
}

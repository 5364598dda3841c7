package s3proto

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// Checksum says which checksum goes with an upload for the store to verify.
type Checksum string

// The upload checksums. CRC32C needs no extra read of a body whose checksum is known, while SHA256 and MD5 do. With
// None, only the transport protects the data.
const (
	ChecksumAuto   Checksum = "auto" // the first of CRC32C, MD5, SHA256 and None that the store takes
	ChecksumCRC32C Checksum = "crc32c"
	ChecksumSHA256 Checksum = "sha256"
	ChecksumMD5    Checksum = "md5"
	ChecksumNone   Checksum = "none"
	// checksumPartCRC32C is a CRC32C for each part and none for the whole object.
	checksumPartCRC32C Checksum = "crc32c-parts"
)

// ChecksumHeaders are the values, in base64, of the headers that make the store verify
// a body; at most one is set.
type ChecksumHeaders struct{ CRC32C, SHA256, MD5 string }

// IsCRC reports whether each body carries its CRC32C.
func (c Checksum) IsCRC() bool { return c == ChecksumCRC32C || c == checksumPartCRC32C }

// Algorithm is the checksum's name in x-amz-checksum-algorithm, or "".
func (c Checksum) Algorithm() string {
	switch {
	case c.IsCRC():
		return "CRC32C"
	case c == ChecksumSHA256:
		return "SHA256"
	}
	return ""
}

// ChecksumHeaders computes the header for a body whose CRC32C is known. Only sha256
// and md5 read the body.
func (s *Session) ChecksumHeaders(
	op objstore.Verb, key string, sum Checksum, body objstore.Body, crc uint32,
) (c ChecksumHeaders, err error) {
	var digest []byte
	switch {
	case sum.IsCRC():
		c.CRC32C = httpstore.EncodeCRC(crc)
	case sum == ChecksumSHA256:
		digest, err = s.HashBody(op, key, body, crc, sha256.New())
		c.SHA256 = base64.StdEncoding.EncodeToString(digest)
	case sum == ChecksumMD5:
		digest, err = s.HashBody(op, key, body, crc, md5.New())
		c.MD5 = base64.StdEncoding.EncodeToString(digest)
	}
	return c, err
}

// CompareChecksum compares the checksum in the store's response, got, with want. An empty got means that the store
// verified nothing: the checksum setting auto then switches to MD5, and the setting crc32c produces a warning.
func (s *Session) CompareChecksum(op objstore.Verb, key string, sent Checksum, got string, want uint32) error {
	switch {
	case !sent.IsCRC(), got == "" && op == objstore.VerbComplete: // the checksum of each part was already compared
		return nil
	case got == "":
		s.updateDialect(func(d *dialect) {
			if s.configuredChecksum == ChecksumAuto && !d.crcIgnored {
				d.checksum = ChecksumMD5
			}
			d.crcIgnored = true
		})
		return nil
	}
	if crc, ok := httpstore.DecodeCRC(got); ok && crc != want {
		return s.NewError(op, key, objstore.ErrChecksum, fmt.Errorf("sent CRC32C %08x, the store has %08x", want, crc))
	}
	return nil
}

// Metadata returns user metadata with the object's CRC32C, if the store will not keep that checksum itself.
func (c Checksum) Metadata(o objstore.PutOptions) map[string]string {
	if !o.HasCRC || c == ChecksumCRC32C {
		return nil
	}
	return map[string]string{httpstore.CRCMetadataKey: httpstore.EncodeCRC(o.CRC32C)}
}

// CRCFromHeaderOrMetadata returns an object's CRC32C from its checksum header. If the header is missing or is a
// composite of the parts' checksums, it uses the object's user metadata.
func CRCFromHeaderOrMetadata(header string, composite bool, metadata string) (crc uint32, known bool) {
	if !composite {
		crc, known = httpstore.DecodeCRC(header)
	}
	if !known {
		crc, known = httpstore.DecodeCRC(metadata)
	}
	return crc, known
}

package keystore

import (
	"bytes"
	"crypto/cipher"
	"crypto/des"
	"crypto/sha1"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf16"
)

var errNotTripleDES = errors.New("another encryption scheme")

// decryptTripleDES decrypts a PKCS8 key that is encrypted with PBE-SHA1-3DES, which no library exposes. Keys made for
// Kafka often use this scheme, because Java supported nothing stronger for a long time.
func decryptTripleDES(der []byte, password string) ([]byte, error) {
	var info struct {
		Scheme struct {
			ID         asn1.ObjectIdentifier
			Parameters struct {
				Salt   []byte
				Rounds int
			}
		}
		Data []byte
	}
	if _, err := asn1.Unmarshal(der, &info); err != nil || info.Scheme.ID.String() != "1.2.840.113549.1.12.1.3" {
		return nil, errNotTripleDES
	}
	p, data := info.Scheme.Parameters, info.Data
	block, err := des.NewTripleDESCipher(derivePKCS12(1, password, p.Salt, p.Rounds)[:24])
	if err != nil || len(data) == 0 || len(data)%des.BlockSize != 0 {
		return nil, errKeyPassword
	}
	cipher.NewCBCDecrypter(block, derivePKCS12(2, password, p.Salt, p.Rounds)[:des.BlockSize]).CryptBlocks(data, data)
	return data[:max(0, len(data)-int(data[len(data)-1]))], nil
}

// derivePKCS12 returns 40 bytes of a key (purpose 1) or an IV (2), by RFC 7292, appendix B.2.
func derivePKCS12(purpose byte, password string, salt []byte, rounds int) []byte {
	const size = sha1.BlockSize
	fill := func(b []byte) []byte { return bytes.Repeat(b, size)[:(len(b)+size-1)/size*size] }
	var wide, out []byte
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		wide = binary.BigEndian.AppendUint16(wide, unit)
	}
	input := slices.Concat(fill(salt), fill(wide))
	for range 2 {
		sum := sha1.Sum(slices.Concat(fill([]byte{purpose}), input))
		for range rounds - 1 {
			sum = sha1.Sum(sum[:])
		}
		out = append(out, sum[:]...)
		for block := range slices.Chunk(input, size) {
			for i, carry := size-1, 1; i >= 0; i-- {
				carry += int(block[i]) + int(sum[i%len(sum)])
				block[i], carry = byte(carry), carry>>8
			}
		}
	}
	return out
}

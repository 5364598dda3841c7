// Package authority is a small certificate authority. It makes the keys and
// certificates of `strandline security init`, and those of the tests.
//
// Keys are ECDSA P-256 in unencrypted PKCS8, which Java, librdkafka and Go all read.
// The package does no I/O and reads no clock.
package authority

// Package minio is the object store driver for MinIO and other S3-compatible
// stores, on minio-go. It is an independent alternative to the AWS SDK driver,
// with the same behaviour.
//
// Owns: the client and its connections. It
// retries nothing (the guard does) and buffers no body: a body with a known checksum is
// read once, payloads are not signed (the checksum header is).
//
// Credentials that are not set come from the AWS default chain, as in the other driver.
//
// Goroutines: those of net/http, and one that renews credentials. Close ends idle connections.
//
// Errors: *objstore.Error.
package minio

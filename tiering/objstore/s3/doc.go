// Package s3 is the object store driver for AWS S3 and compatible stores, on
// aws-sdk-go-v2.
//
// Owns: the client and its connections; checksum headers; the classes and
// remedies of S3's errors. Files: the SDK reads its own settings and credentials. It
// retries nothing (the guard does) and buffers no body: a body with a known checksum is
// read once, payloads are not signed (the checksum header is), and over plain HTTP the SDK
// gets a seekable reader.
//
// Goroutines: those of net/http, and one that renews credentials. Close ends idle connections.
//
// Errors: *objstore.Error.
package s3

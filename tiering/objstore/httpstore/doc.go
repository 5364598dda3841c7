// Package httpstore holds the code that the drivers of all clouds share: the settings of a
// bucket, the HTTP transport, request and response bodies, paged listings, the renewal of
// credentials, and the diagnosis of failed connections. What only S3 needs is in s3proto.
//
// Files: it reads the private CAs that the environment names.
//
// Goroutines: those of net/http, of DeleteEach until it returns, and at most one for each Renewer.
//
// Errors: *objstore.Error.
package httpstore

// Package distant is an S3 server on loopback that is as far away as a cloud store:
// each request waits, each stream has a rate limit, and any number of streams run
// at once. It counts requests and bytes.
//
// It shares the processors with the broker that is measured, so it does little
// work. Objects are in memory. It checks no signature and no checksum, and has one
// bucket. Tests of correctness use real servers.
//
// Goroutines: those of an HTTP server, which ends with the test.
package distant

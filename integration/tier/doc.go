// Package tier tests tiered storage and retention on the built binary. The store
// is a directory or a real S3 server, and a proxy between the two injects faults.
//
// mainjob_test.go writes more than the local disk may keep and reads it back with
// clients of several languages. Many other tests repeat a failure that users of
// another broker have reported. The package has no code that runs outside tests.
package tier

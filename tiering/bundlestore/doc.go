// Package bundlestore writes, downloads and deletes the bundles of bucket topics. It
// implements the port of broker/bucket/bundle over an object store.
//
// If a writer's clock is behind by more than the retention, its bundles may stay until the daily full listing.
// `tier verify` and `tier recover` ignore bundles.
//
// Owns: the objects under bundles/ (see FORMAT.md), and the downloaded spans in memory.
// May not touch: any other object. It does not parse the batches.
//
// A failed or slow PUT is repeated once under a new key. After the timeout, or after 16
// missing bundles in a row, the store counts as failed and is probed every second. If it fails
// again soon after a probe, that wait doubles, up to a minute.
//
// The running broker with the lowest id that holds its claim deletes the bundles. It lists
// them ten times within the retention, or once while there are none. A listing starts at the
// oldest minute that is not yet emptied, so it crosses few delete markers. The broker lists
// everything at its start, when it takes the job over, and once a day.
//
// Invariants, besides those of broker/bucket/forward:
//
//   - U1 Put and Read return within the timeout, even if the driver does not.
//   - U2 After a failure, calls fail at once until a probe succeeds. Only a call starts a
//     probe, so an idle broker sends none.
//   - U3 Spans in memory and on their way take at most half of bucket.write.buffer.bytes.
//   - U4 A bundle is written only into a store that is this cluster's, and that no
//     other broker is known to lack.
//   - U5 A bundle's age is measured on the store's clock. It is deleted under this broker's
//     claim, and not before its retention has passed.
//   - U6 Bundles from before a recovery stay until `tier resume`. They may be the only copy
//     of the lost cluster's last records.
//
// Goroutines: one for each request in flight, which Close ends, and one that deletes. A timer
// runs while a span is in memory.
//
// Errors: those of the object store, ErrUnavailable, ErrCacheFull and ErrDamaged. After any of
// them the caller moves the records direct.
package bundlestore

// Command teststore is the program of make test-store. It tests a user's own bucket, with
// objstoretest.Run and with a broker that writes, evicts, replays, compacts, expires and recovers.
//
//	teststore BINARY URL
//
// BINARY is the strandline to test. The store's other keys come from the variables
// STRANDLINE_REMOTE_STORE_*, and its credentials also from the cloud's default chain. The exit code
// is 0 if all checks passed and the folder is deleted, 2 after a wrong argument, and otherwise 1.
//
// The bucket may hold data that matters. So the program:
//
//   - refuses a URL inside a cluster's store;
//   - writes and deletes only in a random folder, which it has found empty and printed;
//   - writes under 1 GB, whatever the configured part size;
//   - reaches the bucket only through objstore.Store, which cannot change a bucket's settings;
//   - hides credentials in all text that comes from the store, a library or the broker.
//
// The checks run in a second process of this program, the worker. The first process ends the worker
// and its brokers before it deletes the folder. So a panic, a timeout or Ctrl-C leaves nothing
// that still writes.
//
// It does not use integration/kit, which keeps the cloud's own credentials away.
package main

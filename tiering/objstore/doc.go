// Package objstore is the port to object stores, and everything that is the
// same for all of them.
//
// Owns: the Store port and its vocabulary (Body, Info, PutOptions, Location),
// the error classes, key and URL rules, Guard (the decorator that every caller
// works through: bounded retries, limits per verb, deadlines, progress
// watchdog, metrics), and the upload of an object in parts. The drivers are
// packages below: s3 and minio (which share s3proto and awschain), gcs and azure
// (all four share httpstore), file, mem; drivers.Open
// picks one from a URL; faultstore is the double that fails on request;
// objstoretest is the suite that all of them pass.
//
// May not touch: anything that knows what a log, a topic or a segment is.
//
// Invariants:
//
//   - O1 An object is visible under its key only whole: a Put that fails leaves
//     either nothing or the complete object.
//   - O2 Put returns nil only after the store has the object durably, and has
//     compared it with the checksum that was sent (unless the store or the
//     configuration has none).
//   - O3 Put with IfAbsent never replaces an object; of several concurrent ones
//     for a key exactly one succeeds. A store without conditional writes keeps
//     only the first half, and its Traits say so.
//   - O4 Guard retries a failed request, and a driver never does, so the number of attempts
//     is bounded in one place. A retried conditional Put that finds its own object is a
//     success.
//   - O5 Through Guard every call ends: each attempt has a deadline, and is cut
//     where no byte moves for the stall time. (A driver that is stuck in the
//     kernel, as file on a dead disk, ends when the kernel lets it.) The retry takes a new connection.
//   - O6 Keys are whole. A Store adds no prefix to a key and takes none away;
//     Location().Prefix is for the caller to build keys with.
//   - O7 Put never aborts an upload that may have been completed. Some stores
//     delete the finished object with the abort.
//   - O8 Guard hedges (duplicates) a GET whose answer is much later than usual, and uses the
//     earlier answer. From the 20th GET on, at most 5 % of them have been hedged. A body that
//     stalls or trickles for seconds is given up once, and its rest is requested again. That spends the same
//     budget, and may overdraw it by ten.
//   - O9 A key that the store fails to delete does not keep the others. Guard repeats no key that is
//     known to be deleted, and goes on while the store deletes most keys. Each retry follows a pause.
//   - O10 A Pace never looks like a slow link. Its waits count towards no timeout, concurrency limit or
//     metric of latency. A request takes its slot only once it has its turn, and retries are not paced.
//   - O11 A lifecycle rule that a response announces is a warning until a HEAD of that object, or of a
//     like one, shows that it has ended. Other responses prove nothing, as a rule may cover only some objects.
//
// Goroutines: none that outlive a call; the parts of one upload go in parallel,
// and so do a GET and its duplicate.
//
// Errors: *Error, which wraps one of the class sentinels (ErrNotFound,
// ErrExists ...) and says what a person can do. Delete may wrap it in a *DeleteError.
package objstore

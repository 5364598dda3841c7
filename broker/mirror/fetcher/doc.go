// Package fetcher copies records from the sources of mirrors into the partitions that this broker leads. The rules
// and the invariants are in broker/mirror.
//
// A partition's copier is in one of two phases. While it joins, it runs on a goroutine of its own: it finds the
// source's leader, compares its last record (mirror M4), and handles an offset that is out of range. Then it is a
// member of that leader's fetchLoop, which fetches for all its members in one fetch session. After any error, a member
// leaves the loop and joins again. So the loop handles no errors, and a failing partition does not hold up the others.
// Nor does a slow tier: the partitions that read the source's tier have a second loop, on a connection of its own.
//
// Owns: fetch sessions, the source's leaders, the rate limit, and each partition's lag. It stores which leader
// of the source has served a compacted partition's transactions.
//
// May not touch: files, and any metadata except that leader, the skipped offsets and the reason for which a topic has stopped.
//
// Goroutines: one that follows the image; two for each mirror, and up to two for each source broker; one for each
// partition while it joins, raises its log start offset or has skipped offsets to store. Close ends them all.
package fetcher

// Package events keeps a node's events, which are those of its log lines that package event marks, and all warnings
// and errors. docs/decisions/0045 has the reasons.
//
// Owns: the folder "events" in metadata.log.dir; the queues in front of it; the form of an answer to another node,
// and the merging of such answers; the count of recent crashes. May not touch: rights or the network, which
// server/status has.
//
// # Lanes
//
// Changes, applications' resets, the cluster's own events, warnings, and the counts of refused clients each have a
// lane: a queue, files, and a share of the 16 MiB. A flood in one lane drops or pushes out only that lane's events.
//
// # Files
//
// A file is named LANE-NUMBER-DAY.jsonl, as in changes-00000012-2027-01-31.jsonl. Each line is a report.Event in JSON,
// with a field seq that tells it from an equal event. No event in a file is later than its day in UTC. A file is
// removed 30 days after that day, or earlier when its lane needs the room. Nothing else reads these files, and an
// operator may remove them at any time.
//
// Nothing is synced. A reader skips a damaged line and reports it, and the writer never continues one.
//
// # Goroutines
//
// One writes, from Start to Close. Each Read has one, which lasts as long as the disk takes; at most two exist.
// A caller that logs only takes a lock that is never held over a call to the disk.
//
// # Errors
//
// None is returned. While the disk is low, fails or hangs, events wait in their queue, and Read says so. A full queue
// drops new events, and one of the kind event.Dropped takes their place.
package events

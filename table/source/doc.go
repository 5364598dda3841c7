// Package source reads the committed records of one topic from a position on.
//
// It sends Fetch requests itself. Each carries the topic id and the leader epoch of the last batch,
// so a re-created topic or a cut log can never be read as if it continued the table (table/rules T7). The
// position also passes markers, aborted records and compacted ranges.
//
// Epochs repeat after disks were restored. So at its start, and after an error or a pause, the reader
// also fetches the last record again and compares it.
//
// Goroutines: one for each request in flight, at most one for each leader. Reader.Close cancels them.
//
// Errors: rules.Gaps where the log does not continue. Any other error of a read may be transient.
package source

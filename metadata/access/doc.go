// Package access holds the three tables that rule access to the cluster: ACLs, SCRAM
// credentials and client quotas. All three are stored, sent and exported as rows.
//
// Owns: the entries' types, their rows (FORMAT.md), the immutable tables, ACL filters,
// and the made-up credentials of unknown users.
// May not touch: files, sockets, the image. Goroutines: none.
//
// The package makes no decision about a request: it only stores and finds entries.
//
// # Invariants
//
//   - A table never changes. Apply returns new tables that share the unchanged parts.
//   - A table that Apply did not change stays equal, by ==, to the one before.
//   - An entry has exactly one row, so Apply(Rows(t)) on empty tables gives t's entries.
//   - No error and no String method shows a salt or a key.
//
// Errors: ErrCorrupt for a row or an export that cannot be read.
package access

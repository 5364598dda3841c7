// Package search decides whether a record matches a search. The console and `strandline consume` share it.
//
// A search for text finds the stored bytes, and whatever a reader sees in their place: JSON with other white space or
// without its escapes, the escape of an invisible character, and binary data in hex. A search by field tests a
// Condition. A key or value that a schema decodes is searched as its JSON too. What a search cannot read or
// understand is never passed over in silence: every caller must end with Search.Failure.
//
// Goroutines: none.
package search

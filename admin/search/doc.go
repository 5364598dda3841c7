// Package search decides whether a record matches a search. The console and `strandline consume` share it.
//
// A search for text finds the stored bytes, and whatever a reader sees in their place: JSON with other white space or
// without its escapes, the escape of an invisible character, and binary data in hex. A search by field tests a
// Condition. A key or value that a schema decodes is searched as its JSON too. What a search cannot read or
// understand is never passed over in silence: every caller must end with Search.Failure.
//
// A condition does not parse a record that lacks its names or its operand, if that record begins and ends as a JSON
// object. So a syntax error inside such a record, which cannot have matched, is no doubt.
//
// Goroutines: none.
package search

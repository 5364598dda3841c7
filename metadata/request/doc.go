// Package request holds the controller's request and response types. The data
// plane and the tier use them to request changes without importing the
// controller, the command codec or Raft.
//
// Owns: the request and result types, and the sentinel errors of refused
// requests. May not touch: images, files, sockets. Goroutines: none.
//
// Errors: a refused request returns one of this package's sentinels, wrapped with
// an explanation. Two are retriable. After ErrOutcomeUnknown the change may have
// happened; after ErrNotController it has not.
//
// # Wire form
//
// Requests and replies travel between nodes as JSON:
//
//	{"type": "DeleteTopics", "value": {...}, "error": {...}}
//
//	zero value   null, or an absent field; an empty slice or map is []
//	struct       an object with Go's field names; readers ignore unknown fields
//	map          a list of alternating keys and values
//	string       a string, or {"base64": ...} if it is not UTF-8
//	identifier   Kafka's text form
//	time         {"Seconds", "Nanos"} since 1970
//	error        {"Kinds": names of sentinels, "Message"}
//
// A release may add types, fields and sentinels, but never renames one.
package request

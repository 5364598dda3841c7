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
package request

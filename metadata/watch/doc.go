// Package watch is a node's interface to the metadata plane: the latest image,
// the catalog of remote segments, notifications of changes, and a way to submit
// requests to the controller.
//
// Owns: these interfaces and their result types, and the request that precedes a trim. metadata/node implements the
// interfaces. May not touch: files, sockets, the controller. Goroutines: none.
//
// # Invariants
//
//   - W1 Once Submit returned without an error, Image and Catalog of the same
//     node show the change (read your writes).
//   - W2 The images that Image returns never go back, and neither do those that
//     a subscriber is given: each To is the next From.
//   - W3 Images and everything reachable from them never change; hold them as
//     long as you like.
//
// Errors: refused requests return the sentinels of metadata/request. Catalog
// reads return corruption and store errors unchanged; neither is retriable.
package watch

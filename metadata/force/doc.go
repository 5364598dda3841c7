// Package force decides whether a stopped node may become the only voter, and plans what follows. It holds the pure
// rules of `strandline cluster force-quorum`. Package metadata/node gathers a Survey and writes the new quorum.
//
// Goroutines: none.
//
// # Invariants
//
//   - X1 A plan exists only if every known node either is given up and runs without its metadata or not at all, or
//     has shown that this node's log holds all that it has applied.
//   - X2 Each refusal names a step that needs no quorum.
//
// Errors: *RefusedError.
package force

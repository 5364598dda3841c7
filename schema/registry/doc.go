// Package registry holds the rules of the schema registry: subjects, versions, ids,
// references, compatibility levels and modes, as Confluent's registry defines them.
// schema/registrycoord runs them. See docs/decisions/0029-schema-registry.md.
//
// Owns: the State, and the records of its log (FORMAT.md).
// May not touch: I/O, clocks and rights.
//
// Invariants:
//
//   - R1 The State is the replay of one log. Decide changes nothing: it returns a Record.
//   - R2 An id keeps its meaning, also after a permanent deletion. The meaning includes
//     the ids of the schemas that it refers to.
//   - R3 With a store, an id is used only once the store has a reservation that covers it.
//     A log that continues from the store skips all ids that were reserved before.
//   - R4 A new id is above the metadata's last schema id, which is raised before the id's record is appended.
//
// Goroutines: none.
//
// Errors: *Error, with Confluent's status and code.
package registry

// Package lifecycle keeps a broker registered with the controller: it registers
// an incarnation, sends heartbeats, learns when it is unfenced, and asks to be
// shut down.
//
// Owns: machine, the pure rules that choose the next request and interpret
// responses, and Lifecycle, which sends the requests.
//
// May not touch: replicas (told through Config.Activate), sockets, files.
//
// # Goroutines
//
// One, which sends; Close ends it.
//
// # Invariants
//
//   - F1 At most one request is under way; a registration that may have happened
//     is repeated with the same incarnation.
//   - F2 The broker epoch never changes once it is known. A heartbeat refused for
//     a stale epoch means that another process has replaced this one; Failed
//     reports it.
//   - F3 The broker is unfenced only by an answer to a heartbeat that said that
//     the image of its registration was applied.
//
// Errors: ErrReplaced, ErrNotRegistered.
package lifecycle

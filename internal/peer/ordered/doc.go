// Package ordered carries binary calls that another broker must start in the order in
// which they were sent. peer.Call serves all calls that need no order.
//
// Owns: one stream to each broker that is called, and one from each caller.
//
// May not touch: the meaning of a call, retries.
//
// # Format
//
// The called broker sends a reply with id 0 once it has taken the stream. Then calls go
// one way and replies the other, in any order. A call with id 0 is a ping. Pings and
// their replies have one zero byte as their body.
//
//	frame: length u32 BE | call id u64 BE | body
//
// # Goroutines
//
// Three per outgoing stream and two per incoming one. Close ends them all.
//
// # Invariants
//
//   - O1 A call is sent at most once. A call that fails may have been carried out.
//   - O2 Serve gets the calls of a stream in order. The context of a stream has ended
//     before the same broker sends a call on a newer one.
package ordered

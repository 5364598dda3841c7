// Package budget shares queued.max.request.bytes among the large requests of a broker's clients.
// It only counts bytes. broker/server waits for them, and broker/api chooses each request's Class.
// docs/decisions/0037-request-memory.md gives the reasons.
//
// Goroutines: none.
//
// # Rules
//
//   - A lease is granted if it fits into the whole budget, and into the share of its class. That share is two fifths,
//     so two classes that are stuck still leave room for the others.
//   - Memory that is added for slow senders goes only to Ordinary and Huge. The other two fill any share in an outage.
//   - Bytes that are in memory already can take a class above its share. That excess delays no other class, so the
//     caller must hold back the requests that could add to it; see Overdrawn.
//   - A request above the share counts as the whole share. So it runs alone in its class.
//   - A class serves its oldest and its newest waiter in turn. So no request starves, and a long queue of stalled or
//     departed clients does not keep a new one out.
package budget

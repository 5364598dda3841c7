// Package registrycoord runs the rules of schema/registry over the one partition of
// _strandline_schemas. Any broker answers queries from its own replay of that log. The
// partition's leader decides all changes, one at a time.
//
// Owns: the topic's creation, a broker's replay, and the calls schemas.read and schemas.change.
// May not touch: HTTP and rights.
//
// Invariants:
//
//   - L1 A query sees every change that was acknowledged before it began. The controller
//     confirms the leader, and the replay reaches that leader's high watermark. Only
//     ReadByID may fall back on an older replay.
//   - L2 The leader decides on a replay of its whole log, and appends in the same leader epoch.
//   - L3 A replay starts again if the topic is another, or the log no longer has its last record.
//   - L4 While the store may hold a lost cluster's schemas, a missing topic is not an empty
//     registry. Every request is then refused as unavailable.
//   - L5 Nothing is parsed under the lock, nor while deciding or replaying. A query
//     gets a state that no longer changes, and waits only for queries of a similar cost.
//
// Goroutines: one during each call to another broker. Requests drive all work, so an idle registry costs nothing.
//
// Errors: *registry.Error. Whatever does not recover within a request's time has CodeUnavailable.
//
// # Limits under load
//
//   - A broker works on 64 requests at once, and others wait up to 10 s.
//   - It parses schemas near their limits one at a time, for seconds each. Up to 31 more such requests
//     wait for 8 s, and the rest get 503. Reads and smaller schemas do not wait for them.
//   - A request that parses many schemas, such as a transitive check, has 16,000,000 steps for all of
//     them. Past that it gets 422.
package registrycoord

// Package admin is the HTTP side of a node: liveness, readiness, metrics,
// profiles, and whatever status handlers and console it is given.
//
// Owns: the admin listeners, their checks of credentials and host names, and the paths
// /livez, /readyz, /metrics and /debug/pprof/. May not touch: the broker's parts. The
// caller supplies the content, and the check of Kafka logins.
//
// Goroutines: one per listener and those of net/http; Close ends them.
//
// Errors: ErrListen if an address cannot be bound, ErrAddress if a URL in
// admin.listeners is invalid.
//
// Limits: MaxConnections requests at once, a header of 64 KiB, header and body within
// 10 s, idle connections for 2 minutes. Responses have no deadline, since a
// profile takes as long as it is asked to. At socketsMax open connections, a new one
// closes the oldest idle one. That limit is lower where descriptors are short. A console form has 30 s to arrive.
package admin

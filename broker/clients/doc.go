// Package clients knows who is connected to this broker, and how much each client has sent and received in about the
// last minute. It also remembers which clients were lately refused for an old version of an API.
//
// Owns: a Meter for each connection, and the recent traffic of closed connections. Counting a request or a response
// takes no lock and allocates nothing. The names that clients choose are cut to a fixed length, and the number of
// remembered clients without a connection is bounded.
//
// May not touch: sockets or quotas. broker/quota keeps its own accounts, by user and client id.
//
// Goroutines: none.
package clients

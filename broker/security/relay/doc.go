// Package relay connects a client that this node has authenticated, such as a user of the
// console, to any broker of the cluster. That broker serves the connection like one to its
// own listener, so ACLs, audit and quotas see the client's principal, groups and address.
//
// Owns: the stream "client" between nodes, and the rule for when a broker believes it.
// May not touch: credentials, or the requests on a connection.
//
// # Format
//
//	stream: the Client as a peer frame | the verdict as a peer frame | Kafka's protocol
//
// A connection to this node's own broker is a pipe in memory.
//
// # Goroutines
//
// None. broker/server owns each connection that it has adopted.
//
// # Errors
//
// Dial's errors are sentences for the user.
package relay

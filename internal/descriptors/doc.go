// Package descriptors shares out the file descriptors of the process. It holds the only
// formula for a broker's limit of replicas.
//
// Owns: the shares, and the counts of clients and peers that they follow.
// May not touch: the files and sockets of other packages. Goroutines: none.
//
// # Shares
//
//	reserve   never given to logs or clients, so that metadata, connections between nodes
//	          and the admin listener can always open more
//	core      what those three hold at rest, by an estimate
//	reads     segments that are open for reading, in the cache or in responses
//	clients   one for each connection
//	writers   one for each log that is being written: most of what the others leave
//
// Counting keeps the users within their shares. The reserve does not depend on the
// estimate: a process always gets the lowest free descriptor, so logs and clients stop
// when that number reaches the reserve.
//
// Errors: ErrExhausted.
package descriptors

// Package traffic counts the bytes that cross zones, by topic and by cause. A zone is a
// broker.rack. A broker without one counts nothing.
//
// Each byte is counted once in a cluster. The sender counts the bytes between two brokers.
// The broker counts the bytes between itself and a client. The counts are those of record
// batches and references, without the headers of requests, TCP and TLS.
//
// Counting waits for no lock. It allocates only for a new topic or a new client id.
// Memory grows with the existing topics, and the table of clients has a fixed bound.
//
// Goroutines: none.
package traffic

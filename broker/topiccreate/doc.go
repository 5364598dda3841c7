// Package topiccreate takes the requests of clients to the controller, and holds the answer
// to a creation until the new partitions can be written.
//
// Owns: when a broker refuses to submit; the wait for brokers that have yet to start;
// the call topics.settle between brokers.
//
// May not touch: files, the placement of replicas.
//
// Goroutines: one for each other broker while a creation waits for its leaders.
//
// Errors: the controller's, and partition.ErrDiskFull.
package topiccreate

// Package status builds the status pages of a node. It asks every broker for its share
// and merges the answers, so each node gives the same picture of the cluster. The admin
// listener and the Kafka listeners serve the same pages. admin/report declares their types.
//
// Owns: the calls between nodes that read state (status.* and tier.local_starts), the
// rules of merging, the answer of /readyz, and the sentences about sealing, uploads,
// retention and compaction.
// Pages only read, though one starts the runs of `tier verify`. Actions change the log
// level, and pass rebalances and drains on to the controller.
//
// Goroutines: one for each node that a page asks, ended before the page is returned.
//
// Errors: a broker that does not answer is named in the page, and is no error.
package status

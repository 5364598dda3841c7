// Package cluster is `strandline cluster`: it shows the cluster's state, elects leaders,
// rebalances and drains brokers, and changes voters, members, broker keys and feature levels.
package cluster

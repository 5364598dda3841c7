// Package cluster tests several server processes as one cluster: forming, growing,
// failover, replication, the tier and the tools. `make test-long-cluster` runs the
// full forms.
package cluster

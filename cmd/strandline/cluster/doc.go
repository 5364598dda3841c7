// Package cluster is `strandline cluster`: it shows the cluster's state, elects leaders,
// and changes voters and members.
package cluster

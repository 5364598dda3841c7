// Package user lists a cluster's SCRAM users.
// The console and `strandline user` share it.
package user

// Package acl lists a cluster's ACLs.
// The console and `strandline acl` share it.
package acl

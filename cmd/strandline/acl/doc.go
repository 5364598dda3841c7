// Package acl is `strandline acl`: it lists, grants and revokes ACLs, one by one or as
// presets for common kinds of clients. It explains decisions, and holds `strandline whoami`.
package acl

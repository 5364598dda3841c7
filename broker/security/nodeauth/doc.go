// Package nodeauth turns a node's settings into the guards and credentials of its
// connections to other nodes. It plugs TLS and SASL into the ports of internal/peer.
//
// Owns: which listeners take nodes, which principals count as nodes, the audit lines of
// their logins, and the steps of node.security.transition.
// May not touch: sockets, or users and ACLs in the metadata. A new node has no image, so
// only static settings decide.
//
// # Goroutines
//
// None.
//
// # Errors
//
// New fails if a node of a cluster lacks the login that its listeners demand, or if its certificate for
// other nodes has no subject.
package nodeauth

// Package report holds the status responses that a node sends and the commands print,
// and the choice of a leader for an offline partition. Scripts rely on the JSON names.
//
// Owns: values and pure functions. May not touch: sockets, files or the clock.
package report

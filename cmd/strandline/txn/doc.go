// Package txn is `strandline txn`: it lists and describes transactions, finds hanging
// ones, and aborts them.
package txn

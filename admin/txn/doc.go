// Package txn lists and describes transactions, and finds hanging ones.
// The console and `strandline txn` share it.
package txn

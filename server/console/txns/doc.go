// Package txns is the console's page of open and hanging transactions, as `strandline txn`
// finds them.
package txns

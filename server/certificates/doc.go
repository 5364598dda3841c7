// Package certificates warns before a certificate that this node uses expires.
//
// It covers the key and trust stores of the listeners, of their OAuth providers, and of the mirrors. It reads what is
// loaded, so a renewal ends a warning only once the node has accepted it. The system's CAs are not covered.
//
// Goroutines: one per Watch, which writes the log lines. Close ends it. Files: none.
package certificates

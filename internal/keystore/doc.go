// Package keystore turns Kafka's ssl.* settings into TLS connections. Listeners,
// connections between nodes and the command line all use it.
//
// Owns: the formats of key and trust stores, reloading, handshakes, the principal
// of a certificate, and the sentence that explains a failure. Goroutines: one per
// Set, which polls the files, and one while a client reads its files again. Files: it
// reads the stores that the settings name, and the tls.key and ca.crt beside a tls.crt.
//
// # Invariants
//
//   - K1 A Store always holds a pair that has loaded. A bad renewal leaves the old pair in use.
//   - K2 No error holds a password or key.
//   - K3 A server's unfinished handshakes are bounded in time and number. Neither bound
//     counts a wait for a processor.
//   - K4 Closing a Conn does not wait for the peer.
//   - K5 Of the handshakes that a Store accepts, at most one for each processor computes at once.
//     None holds its place during I/O. Each listener has its own Store, so it waits for no other.
//
// Errors: a failed handshake is a *Failure. It does not wrap io.EOF or a reset,
// because callers take those as the death of the peer.
package keystore

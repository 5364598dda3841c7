// Package hostdial opens TCP connections to host names, even if a lookup takes longer than a caller waits.
//
// Every dial looks its name up, so a changed address is found as early as the name servers tell it. A lookup continues
// after its callers have left, and the process remembers the answer. While a later lookup is slow or fails, dials use
// that answer. A name that no longer exists is forgotten.
//
// With Dial, a remembered address can be of any age, so callers must check who answers there. DialService is for
// callers that cannot always do so.
//
// Owns: the last addresses of each name, in memory.
//
// Goroutines: one per name that is being looked up, for at most a minute, and one per attempt to connect.
//
// Errors: those of net.Dialer. ErrSlowLookup says that another dial may succeed soon.
package hostdial

// Package quota enforces Kafka's client quotas, and counts what each client uses.
//
// A quota counts per broker. The connections that share a quota share an account. A
// request that takes its account over the quota is answered at once, with a delay in
// throttle_time_ms. The connection is muted for that time (KIP-219).
//
// request_percentage charges the CPU time of each request, including decompression,
// lookups, conversions, coordinators and large transfers. Waiting is charged at most 1 ms
// a request, plus 20 ms per MB sent. A broker measures 256 pieces of work at once, and
// charges further ones like waiting. A delay exceeds a second only after a client has used
// a window's worth beyond its quota, and at least 0.25 s.
//
// Logins, downloads from the store and the controller's work are not charged.
//
// A broker tracks 20,000 quotas in use. Beyond that, the new clients of a default quota share one account.
//
// Owns: the precedence of entities (rules.go), rates and delays (account.go), the turns of
// consumers (line.go), the accounts (quotas.go), the muting of one connection (client.go), the
// measuring of CPU time (work.go), and the recent use by client (usage.go). The first three are pure.
//
// May not touch: sockets, the meaning of a request, the storing of quotas. Calls between
// nodes never reach this package, because internal/peer takes their connections first.
//
// Goroutines: none. Lock order: Client.mu, then Quotas.mu.
//
// Invariants:
//
//	Q1  Over time, an account uses at most its quota of bytes, mutations and measured
//	    CPU time. A debt outlasts the samples and the connection that made it. Fetches
//	    exceed a window's quota by at most one response, however many connections send them.
//	Q2  Memory is bounded by the open connections, the stored quotas and trackedClientsMax.
//	Q3  A request without a quota allocates nothing and takes only its connection's
//	    lock, unless it changes the connection's client id.
//	Q4  A consumer makes progress under any quota, whichever consumers share it.
//	Q5  A changed quota applies to the next request, and shortens running delays.
package quota

// Package httpauth decides which requests reach the pages of the console or the schema registry,
// and as which user. It also checks the Kafka logins at the other paths of the admin listener.
//
// A node keeps the 1,024 most recently used sessions, and at most 16 for each user.
//
// Owns: whether the console is on, the checks of host and origin, the security headers,
// logins and sessions, read-only mode, and the limits on requests.
// May not touch: rights. Brokers decide those, since a page is a Kafka client of its own
// cluster (see server/console/visit and broker/security/relay). Single sign-on (package sso) only asks the
// authorizer whether a grant names the user or one of its groups.
//
// # Goroutines
//
// None, and no timer outside a request. An expired session is dropped when it is next
// used, or at the next login.
//
// # Limits
//
// concurrentRequestsMax requests and concurrentLoginsMax password checks at once, bodies of requestBodyBytesMax bytes
// within bodyTimeout, and sessionsMax sessions. Sessions are in memory, so a restart ends them.
// A POST goes on when its browser leaves, until its own timeouts, its session or the Handler end.
// At most concurrentSignOnsMax requests wait for the provider of single sign-on.
package httpauth

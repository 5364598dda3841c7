// Package sasl checks logins: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. It
// also makes the client's side, for nodes and for the command line.
//
// A mechanism is an exchange of tokens and knows no socket. A Session adds Kafka's
// order of requests, expiry and re-authentication (KIP-368). broker/server reads and
// writes the frames.
//
// Goroutines: one for each OAUTHBEARER mechanism, which rereads the signing keys.
//
// Rules:
//   - A failed exchange stays failed, and only its last step yields a principal.
//   - Passwords and proofs are compared in constant time. An unknown user gets the same
//     answers as a wrong password. Its salt is made up from a secret that no password
//     determines (access.DecoyCredentials).
//   - No error holds a password or a token. The name of an unknown user is left out
//     too, because it may be a password in the wrong field.
//   - Settings come from the static configuration. Dynamic ones are never read.
package sasl

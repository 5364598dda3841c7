// Package mskiam is the client's side of AWS_MSK_IAM, the SASL mechanism of Amazon MSK. It takes the
// JAAS options of the Java library aws-msk-iam-auth. AWS's SDK finds the credentials, and franz-go signs.
//
// Owns: the credentials of a login, and their renewal before they expire.
//
// Invariants:
//
//   - A mirror's login signs only for the hosts, and assumes only the roles, that its broker allows.
//     It opens no profile, not even the default one (mirror M10).
//   - A profile or role that fails is an error. Java would go on with the machine's own identity.
//   - Errors contain no secrets, and quote no response of AWS.
//
// Goroutines: one while credentials are fetched, for fetchTimeout at most.
package mskiam

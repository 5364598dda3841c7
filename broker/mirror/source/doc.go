// Package source connects a broker to the clusters that its mirrors copy.
//
// Owns: the Kafka clients of each mirror, and the check of a new address or login.
// May not touch: files, logs and the metadata.
//
// Invariants:
//
//   - A connection is used only after its address has answered with the source's cluster id.
//   - Only requests that read are sent (mirror M9).
//   - A response is bounded in bytes and array elements before it is decoded. Callers check its values.
//   - Settings that name a file are refused, and errors contain no secrets (mirror M10).
//   - With AWS_MSK_IAM, every connection needs a host that this broker's Config.IAM allows (mirror M10).
//
// Goroutines: those of each client, until Prune or Close; one for each address during Check.
package source

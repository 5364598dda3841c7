// Package client connects the client commands to a cluster. It merges their shared
// settings from flags, --command-config files and the environment. It runs TLS and logins, keeps a
// command on one cluster, fails over between brokers, reads status responses, and adds a remedy to
// Kafka's errors.
//
// The families of commands share code through this package, output and usage. They do not
// import each other, except that tier takes its exit codes from server.
package client

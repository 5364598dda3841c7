// Package process tests the binary as people and scripts see it: start-up, refusals
// with their exit codes and messages, readiness, shutdown, commands, metrics and bad
// input over the socket. It owns no code that runs outside tests.
package process

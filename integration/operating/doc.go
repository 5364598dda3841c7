// Package operating tests the built binary as an operator uses it: adding, rebalancing,
// throttling and retiring brokers, and the daily questions.
package operating

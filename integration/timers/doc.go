// Package timers tests that every timer of the manual fires for a partition that no client
// touches. Brokers look at a partition only when it is due, so a wake-up could get lost.
// It also searches every replica's files for the records that a setting or a deletion removes.
//
// It holds tests alone. They run three brokers on a fake clock.
package timers

// Package delivery tests how share groups deliver records: sessions, locks, both tiers,
// dead letters and bucket topics. Whole brokers run on a fake clock, and the members send
// single requests.
package delivery

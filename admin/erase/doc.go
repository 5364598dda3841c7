// Package erase removes records from a tiered topic without compaction, and proves that their bytes are gone.
// tiering/erasure is the brokers' side.
//
// Run takes four steps: it flushes the topic, has the leaders rewrite the objects (rewrite.go), flushes again so that
// the manifests name the new objects, and waits for the proof (proof.go). Nothing is stored about a run. Each step can
// be repeated, so the same call completes an interrupted one.
//
// Owns: the order of the steps, their waits, and the lists that users give. May not touch: keys and values; the caller
// finds the records.
//
// Goroutines: one for each leader, while Run rewrites.
//
// Errors: an erasure.Refusal ends a run at once. Other failures are tried again, until the timeout passes without
// progress.
package erase

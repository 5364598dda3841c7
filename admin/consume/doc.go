// Package consume fetches records without a group, and writes them as JSON, and reads that JSON back.
// The console, `strandline consume` and `strandline produce` share it.
package consume

// Package consume fetches records without a group, and writes them as JSON.
// The console and `strandline consume` share it.
package consume

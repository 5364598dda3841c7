// Package consume fetches records without a group, and finds what open transactions hold back. It also writes records
// as JSON, and reads that JSON back. The console and the commands share it.
package consume

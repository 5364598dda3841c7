// Package consume fetches records without a group. It finds what open transactions hold back, and what a reader of a
// range of time can skip. Its Packer lets a consumer open batches on all cores. It also writes records as JSON, and
// reads that JSON back. The console and the commands share it.
package consume

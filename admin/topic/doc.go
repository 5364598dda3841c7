// Package topic creates, lists, alters, trims and deletes topics.
// The console and `strandline topic` share it.
package topic

// Package consume is `strandline consume`: it prints a topic's records, alone or as a
// member of a consumer group.
package consume

// Package migration follows docs/migrate.md: MirrorMaker 2 takes a running Apache Kafka to
// Strandline and back, with the files in docs/migrate.
package migration

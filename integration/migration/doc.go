// Package migration tests moving in from Apache Kafka as docs/migrate.md describes it: with a mirror,
// and with MirrorMaker 2 and the files in docs/migrate. It also follows docs/keep-a-year.md.
package migration

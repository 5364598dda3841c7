// Package mirror tests the mirror commands between two Strandline clusters. integration/migration has Apache Kafka as
// the source.
//
// It holds tests alone.
package mirror

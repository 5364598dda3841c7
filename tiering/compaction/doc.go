// Package compaction compacts the objects of the tiered partitions that this
// broker leads.
package compaction

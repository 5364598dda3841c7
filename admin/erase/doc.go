// Package erase removes records from a tiered topic without compaction, and proves that their bytes are gone.
package erase

// Package warehouse keeps Iceberg tables in an object store: their catalog, their Parquet files,
// their commits and their maintenance. Package rules has the invariants.
//
// The Iceberg library supplies the formats, the REST client and the reader of data files. This
// package builds each snapshot itself and sends it to the catalog once (table/rules T4).
//
// A Table is for one goroutine. Goroutines: none that outlive a call.
//
// Errors: ErrNoTable, ErrReplaced, ErrConflict, rules.Gaps and *rules.StopError. Any other error may be transient.
//
// By default a table keeps 100 snapshots and all of the last hour, as far as they fit 512 KiB. Except
// for those of tags and branches, no snapshot stays more than five days after the next one was made.
//
// A latest-value table is unpartitioned, and gets its records through an Overwrite. By default it keeps the snapshots
// that were current in the last hour, at most twelve, and Expire deletes the files of the others at once.
package warehouse

// Package rules decides what a table's writer does: where it reads on, what follows a commit
// with an unknown result, whether records are missing, and which files and snapshots go.
// The rules are pure, and are given the time.
//
// Invariants of the whole module:
//
//   - T1 The table holds the position: the topic id, and each partition's next offset, leader
//     epoch and last record's checksum. Files and position are one commit.
//     Only committed records are read.
//   - T2 The position is in each of the writer's snapshots and in a table property. It comes from
//     the current snapshot or its nearest ancestor, if need be in earlier metadata files. Otherwise
//     the property counts if the number of rows is unchanged, and else there is a Gap.
//   - T3 A commit names its parent snapshot. The table is loaded before each attempt, and DecideCommit
//     compares its position. Two processes on one table are thus safe without a coordinator.
//   - T4 No library repeats a commit. It would add the files again on the new parent.
//   - T5 Without a REST catalog, a commit creates the next version if that is absent. The highest
//     version is the truth, and the hint only helps readers.
//   - T6 A failing registry, store, catalog or cluster makes the table wait, in bounded memory.
//     It never makes a bad record. Other tables go on.
//   - T7 A Gap stops the table, unless the operator accepts it. The table then records it. The first
//     copy of a table of all records records an archive's gaps without stopping.
//   - T8 A table never holds retention back. Its position is copied to a group, and never read there.
//   - T9 The writer merges small files and manifests, and expires snapshots. It deletes a file
//     only if no snapshot has it and it is older than OrphanFileMinAge, or U6 demands it.
//   - T10 A bound of a file's column covers all its values, or is absent.
//
// A latest-value table has these too:
//
//   - U1 Each snapshot has one row for each key whose last committed record before the position is no deletion.
//   - U2 A key is its bytes within its Kafka partition, as for compaction.
//   - U3 The writer adds no delete file, and stays at format version 2.
//   - U4 U1 depends on no file's name, order, size or partition.
//   - U5 Memory grows with neither the table's rows nor the backlog.
//   - U6 A replaced value leaves the store with its last snapshot. After a kill or a failure, it leaves with a sweep.
//   - U7 An undecodable value replaces its key's row, with _error. An envelope of Debezium whose schema is unknown is
//     a Gap first, because another registry may have the schema, and the row keeps none of the value's bytes.
//   - U8 If the last record's checksum cannot show that the log continues the table, a Comparison checks U1.
//
// Its position has a property name of its own, so that earlier releases stop. An unchanged number of rows does not
// rule out a rollback there (T2), and an accepted Gap can make it read the log again (Changes.AfterGaps).
//
// A Debezium table should equal its source table, so it also has these:
//
//   - D1 It needs every record from offset 0, or from the offsets of its Repair.
//   - D2 Its keys have one form and each stays in one partition, and its values have one form. Anything else is a Gap.
//   - D3 A Repair turns its time into offsets once. The rows before them go only after the table has reached the end
//     of the log, and no record before them is read again.
//   - D4 A placeholder is never a value. No event names a changed one, so the table stops where one may stand, until
//     the operator has named it.
//
// Goroutines: none.
package rules

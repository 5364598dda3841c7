// Package consume is `strandline consume`: it prints a topic's records, alone or as a
// member of a consumer group.
//
// Outside share groups, polls bring unopened batches (admin/consume.Packer), and a scanner opens, searches and formats
// them on all cores. FindKeys reads in the same way for `topic erase`.
//
// With --decode, eight bytes may be a plain 64-bit number that only looks like a schema id. Such a key
// gets no warning if it does not decode. If the registry denies the id of such a key or value, that
// counts as not decoding, and not as a failure of the registry.
package consume

// Package scan reads one page of a topic's records, forwards or backwards, from one
// partition or from all. It sends only Metadata, ListOffsets and Fetch requests, and asks the
// key index, so it joins no group, commits nothing and creates no topic.
//
// A page lies between two cursors, which hold an offset for each partition. Pages that
// follow each other's cursors show each record once. Records keep their order within a
// partition, and partitions are merged by timestamp.
//
// A scan keeps nothing between pages. It holds one Fetch response (backwards, up to twice that), one
// decompressed batch and the page's records, which are cut to a size that the caller chooses.
package scan

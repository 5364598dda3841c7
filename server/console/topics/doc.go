// Package topics is the console's list of topics, a topic's page with a chart for each
// partition, and the forms that create, configure, trim and delete a topic. It reads and acts
// through admin/topic.
//
// A chart's horizontal axis is the partition's offsets, from log start to log end. It has a
// row for the store, the disk and compaction, so position and pattern carry the meaning
// without colour. Each chart has its own scale. The row for compaction shows only amounts, not
// where the dead records are.
//
// Goroutines: one for each part of a page, ended before the page is sent.
//
// The list counts offsets, so a topic can have fewer records. ≤ marks such topics: compacted, mirror and attached
// ones, and all topics once the cluster has used transactions. A topic that was compacted or mirrored only in the
// past has no mark. Without DescribeConfigs, every count has ≤, and the labels "compacted" and "bucket" are missing.
package topics

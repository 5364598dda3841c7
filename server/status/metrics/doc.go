// Package metrics turns what the parts of a node count into Prometheus metrics, and
// writes docs/metrics.md. A collector reads its part at each scrape, so a request pays
// nothing for it. Only a group's lag needs other nodes.
//
// Owns: the names, labels and help of these metrics, and the limits on their series.
// May not touch: the state of any part. It only reads.
package metrics

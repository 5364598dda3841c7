// Package security is `strandline security`. Its init command fills a folder with what a
// secure cluster needs: an authority, and a folder for each node and each client.
//
// A run first plans every file in memory, so a refusal writes nothing. It creates only the
// files that are missing. That one rule adds a node, renews a certificate whose file was
// removed, and finishes a run that was interrupted. Since no file changes, a flag that
// contradicts an existing file is refused.
//
// Folder gives the same files in memory, for the Secrets of the Helm chart.
//
// On AWS, nobody runs init. The brokers agree on one set of keys in a bucket, and the
// administrator fetches the authority from there. See sharedKeys.
package security

// Package ready announces a node that has started: it writes the ready file and prints
// the banner.
//
// May not touch: the node. Files: the one that ready.file names.
package ready

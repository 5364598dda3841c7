// Package ready decides when a starting broker is ready, writes the ready file, and prints
// the banner.
//
// May not touch: the node. Files: the one that ready.file names.
package ready

// Package produce is `strandline produce`: it sends lines as records. After a failure it
// names the first line that was not acknowledged.
package produce

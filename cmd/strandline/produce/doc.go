// Package produce is `strandline produce`: it sends lines, or the JSON that `consume` prints, as records. After a
// failure it names the first line that was not acknowledged.
package produce

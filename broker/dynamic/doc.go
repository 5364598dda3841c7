// Package dynamic applies the limits on connections and on the tier that are set through
// AlterConfigs. It also warns, once each, of overrides that have no effect.
//
// May not touch: other keys, which the parts read from the image themselves.
//
// Goroutines: one, which the function that Follow returns ends.
package dynamic

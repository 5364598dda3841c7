// Package dynamicconfig applies the limits on connections and on the tier, and the key and trust
// stores, that are set through AlterConfigs.
// It also warns, once each, of overrides that have no effect.
//
// May not touch: other keys, which the parts read from the image themselves.
//
// Files: tls-overrides.json in metadata.log.dir.
//
// Goroutines: one, which WatchOverrides starts and its stop function ends.
// It starts one more per host name that it looks up.
package dynamicconfig

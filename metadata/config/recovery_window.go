package config

import "time"

// RecoveryWindowKey is the broker key that says how long a deletion can be undone.
const RecoveryWindowKey = "remote.recovery.window.ms"

// RecoveryWindow returns the window that the cluster-wide overrides set, or else static.
func RecoveryWindow(overrides map[string]string, static time.Duration) time.Duration {
	return Layers{Cluster: overrides}.DynamicDuration(RecoveryWindowKey, static)
}

//go:build !steps

package serve

import "strandline/broker/partition"

// stepHook is nil in a release build, which never pauses at named steps.
func stepHook() func(step string) { return nil }

// withPlantedBug returns r unchanged: a release build injects no test bugs.
func withPlantedBug(r partition.RemoteLog) partition.RemoteLog { return r }

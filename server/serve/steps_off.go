//go:build !steps

package serve

import "strandline/broker/partition"

// stepHook is nil in a release build, which never pauses at named steps.
func stepHook() func(step string) { return nil }

// plant returns the remote log as it is.
func plant(r partition.RemoteLog) partition.RemoteLog { return r }

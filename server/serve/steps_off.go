//go:build !steps

package serve

// stepHook is nil in a release build, which never pauses at named steps.
func stepHook() func(step string) { return nil }

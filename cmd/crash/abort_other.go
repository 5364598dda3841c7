//go:build !linux || !(amd64 || arm64)

package crash

func exitOnAbort() bool { return false }

//go:build !linux

package wire

const canSendfile = false

func (s *Sender) sendUntilBlocked(uintptr) bool { return true }

//go:build !linux

package wire

import "strandline/internal/disk"

const canSendfile = false

func (s *Sender) sendUntilBlocked(uintptr) bool { return true }

// inPageCache has no kernel support here, so every read counts as a disk read.
func inPageCache(disk.Region, int64, int64) bool { return false }

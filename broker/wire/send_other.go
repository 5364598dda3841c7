//go:build !linux

package wire

import "strandline/internal/disk"

const canSendfile = false

func (s *Sender) step(uintptr) bool { return true }

// isResident has no kernel support here, so every read counts as a disk read.
func isResident(disk.Region, int64, int64) bool { return false }

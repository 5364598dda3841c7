package page

import (
	"cmp"
	"fmt"

	"strandline/admin/report"
)

// Attachment sums up the partitions of an attached topic. It has the newest record, the longest lag and the first reason to wait.
type Attachment struct {
	report.Attachment
	WaitingPartitions int
}

// Add includes one partition.
func (s *Attachment) Add(partition int32, a *report.Attachment) {
	if s.Mode == "" {
		s.Attachment = report.Attachment{Mode: a.Mode, AsOfMs: a.AsOfMs, NewestMs: -1}
	}
	s.NewestMs = max(s.NewestMs, a.NewestMs)
	if a.LagSeconds != nil && *a.LagSeconds >= s.Lag() {
		s.LagSeconds = a.LagSeconds
	}
	if a.Waiting != "" {
		s.Waiting = cmp.Or(s.Waiting, fmt.Sprintf("Partition %d: %s", partition, a.Waiting))
		s.WaitingPartitions++
	}
}

// Lag returns LagSeconds, or -1 if no partition has one.
func (s *Attachment) Lag() float64 {
	if s.LagSeconds == nil {
		return -1
	}
	return *s.LagSeconds
}

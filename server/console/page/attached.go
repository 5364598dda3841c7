package page

import (
	"cmp"
	"fmt"

	"strandline/admin/report"
)

// Attachment sums up the partitions of an attached topic. It has the newest record, the longest lag and the first
// reason to wait.
type Attachment struct {
	report.Attachment
	WaitingPartitions int
}

// Add includes one partition.
func (at *Attachment) Add(partition int32, a *report.Attachment) {
	if at.Mode == "" {
		at.Attachment = report.Attachment{Mode: a.Mode, AsOfMs: a.AsOfMs, NewestMs: -1}
	}
	at.NewestMs = max(at.NewestMs, a.NewestMs)
	if a.LagSeconds != nil && *a.LagSeconds >= at.Lag() {
		at.LagSeconds = a.LagSeconds
	}
	if a.Waiting != "" {
		at.Waiting = cmp.Or(at.Waiting, fmt.Sprintf("Partition %d: %s", partition, a.Waiting))
		at.WaitingPartitions++
	}
}

// Lag returns LagSeconds, or -1 if no partition has one.
func (at *Attachment) Lag() float64 {
	if at.LagSeconds == nil {
		return -1
	}
	return *at.LagSeconds
}

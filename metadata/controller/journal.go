package controller

import (
	"slices"

	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func (c *Controller) setJournalState(r request.SetJournalState) error {
	if c.img.JournalState() != r.From {
		return nil
	}
	return c.propose(image.JournalStateRecords(r.To))
}

// journalRetryRecords lets a journal that was crowded out start again if a request names its key, even with the same
// value. The brokers open a dropped journal once they have seen that none of its objects remains.
func (c *Controller) journalRetryRecords(a request.AlterConfig) []command.Record {
	namesKey := slices.ContainsFunc(a.Ops, func(op request.ConfigOp) bool { return op.Key == config.JournalKey })
	if a.Kind != request.BrokerResource || !namesKey || c.img.JournalState() != request.JournalCrowdedOut {
		return nil
	}
	return image.JournalStateRecords(request.JournalDropped)
}

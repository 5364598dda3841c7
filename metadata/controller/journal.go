package controller

import (
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func (c *Controller) setJournalState(r request.SetJournalState) error {
	if c.img.JournalState() != r.From {
		return nil
	}
	records, err := c.img.JournalStateRecords(r.To)
	if err != nil {
		return err
	}
	return c.propose(records)
}

// checkJournalCanStart refuses a change that turns the journal on while a node lacks its level. It leaves raising the
// level to the brokers, because only they know whether their store can have a journal.
func (c *Controller) checkJournalCanStart(change command.ConfigsChanged, after map[string]string) error {
	if !changesKey(change, config.JournalKey) || config.JournalInterval(after, 0) == 0 {
		return nil
	}
	_, err := c.img.NewestLevelRecords(config.JournalKey)
	return err
}

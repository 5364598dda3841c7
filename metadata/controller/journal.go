package controller

import (
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func (c *Controller) setJournalState(r request.SetJournalState) error {
	if c.img.JournalState() != r.From {
		return nil
	}
	return c.propose(image.JournalStateRecords(r.To))
}

package controller

import (
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// scramDecoySeedRecords returns a record that stores the seed from which fake SCRAM credentials for unknown users are
// derived. It returns nil if there are no users or the cluster already has a seed.
func (c *Controller) scramDecoySeedRecords(tables access.Tables) []command.Record {
	if tables.Credentials.Len() == 0 || c.img.SCRAMDecoySeed() != "" {
		return nil
	}
	return []command.Record{image.SCRAMDecoySeedRecord(access.NewDecoySeed(tables.Credentials))}
}

package controller

import (
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// scramDecoySeedRecords returns the record that stores the seed of the decoy SCRAM credentials for
// unknown users, if the tables have users and the cluster has no seed yet.
func (c *Controller) scramDecoySeedRecords(tables access.Tables) []command.Record {
	if tables.Credentials.Len() == 0 || c.img.DecoySeed() != "" {
		return nil
	}
	return []command.Record{image.DecoySeedRecord(access.NewDecoySeed(tables.Credentials))}
}

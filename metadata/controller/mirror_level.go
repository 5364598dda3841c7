package controller

import (
	"slices"

	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// ownRetentionLevelRecords returns the records that must precede any which give a topic mirror.own.retention, however
// the key arrives. Release 0.16 ignores it, and would delete all that the source lacks.
func (c *Controller) ownRetentionLevelRecords(records []command.Record) ([]command.Record, error) {
	if c.img.Level() >= image.NewestLevel || !slices.ContainsFunc(records, givesOwnRetention) {
		return nil, nil
	}
	return c.img.OwnRetentionLevelRecords()
}

func givesOwnRetention(record command.Record) bool {
	switch r := record.(type) {
	case command.TopicCreated:
		return config.HasOwnRetention(r.Configs)
	case command.ConfigsChanged:
		return !r.Topic.IsZero() && slices.ContainsFunc(r.Changes, func(change command.ConfigChange) bool {
			return change.Key == config.MirrorOwnRetentionKey && !change.Delete
		})
	}
	return false
}

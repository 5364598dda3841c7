package controller

import (
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// formatLevel describes one level of the metadata format.
type formatLevel struct {
	// purpose names the level's features in the plural, for the log.
	purpose string
	// unsupportedReason says why the cluster cannot have the level yet, or returns "".
	unsupportedReason func(*image.Image) string
}

// formatLevels has every level that the controller raises a cluster to. A node's join sets image.ClusterLevel.
var formatLevels = map[cluster.FeatureLevel]formatLevel{
	image.TransactionsLevel: {"transactions", (*image.Image).TransactionsUnsupportedReason},
	image.CompactionLevel: {
		"compaction in the tier, overlapping uploads, moves, users, ACLs and quotas",
		(*image.Image).CompactionUnsupportedReason,
	},
	image.BucketLevel: {"bucket topics, share groups and Streams groups", (*image.Image).BucketUnsupportedReason},
	image.RepairLevel: {"mirrors and repairs of objects", (*image.Image).RepairUnsupportedReason},
	image.AttachLevel: {"attached and protected topics", (*image.Image).AttachUnsupportedReason},
	image.UpkeepLevel: {
		"a cluster-wide recovery window, a mirror's skipped offsets and balancing by load",
		func(img *image.Image) string { return img.UpkeepUnsupportedReason("The update") },
	},
	image.CompressionLevel: {"compressed objects", (*image.Image).CompressionUnsupportedReason},
}

// updateFeatures finalises the requested feature levels, all or none.
func (c *Controller) updateFeatures(r request.UpdateFeatures) error {
	var records []command.Record
	finalized, level := c.img.ClientVisibleFeatures(), c.img.Level()
	version, _ := c.img.TransactionVersion()
	for _, u := range r.Updates {
		if reason := c.featureUpdateRefusal(u, finalized[u.Name]); reason != "" {
			return request.Refuse(request.ErrInvalidFeatureUpdate, "The update failed for all features since the following "+
				"feature had an error: Invalid update version %d for feature %s. %s", u.Level, u.Name, reason)
		}
		switch {
		case u.Level == finalized[u.Name]:
		case u.Name == image.VersionFeature:
			level = max(level, u.Level)
		case u.Name == image.TransactionFeature:
			version, records = u.Level, append(records, c.img.SetTransactionVersion(u.Level))
		default:
			records = append(records, image.SetFeature(u.Name, u.Level))
		}
	}
	if r.ValidateOnly {
		return nil
	}
	if err := c.propose(records); err != nil {
		return err
	}
	return c.raiseMetadataLevel(level, version)
}

// raiseMetadataLevel raises the metadata format version to level, which must be at least image.TransactionsLevel.
// Releases that do not support the new level can no longer run in the cluster.
func (c *Controller) raiseMetadataLevel(level, transactionVersion cluster.FeatureLevel) error {
	if level <= c.img.Level() {
		return nil
	}
	if err := c.appendCommand(c.sequence+1, image.MetadataLevelUpgradeRecords(level, transactionVersion)); err != nil {
		return err
	}
	c.log.Info("metadata level raised for "+formatLevels[level].purpose+"; releases without them are refused from now on",
		image.VersionFeature, level, image.TransactionFeature, transactionVersion)
	return nil
}

// raiseMetadataLevelForTiering raises the metadata level to one that a catalog record needs. If some
// nodes do not support the level, it returns an error that lists them.
func (c *Controller) raiseMetadataLevelForTiering(level cluster.FeatureLevel) error {
	return c.requireMetadataLevel(level, formatLevels[level].unsupportedReason(c.img))
}

// requireMetadataLevel raises the metadata level if needed. It refuses with unsupportedReason if that is not "".
func (c *Controller) requireMetadataLevel(level cluster.FeatureLevel, unsupportedReason string) error {
	if unsupportedReason != "" {
		return request.Refuse(request.ErrUnsupportedFeatureLevel, "%s", unsupportedReason)
	}
	version, _ := c.img.TransactionVersion()
	return c.raiseMetadataLevel(level, version)
}

// featureUpdateRefusal returns why a feature level cannot be finalised, or "" if it can.
func (c *Controller) featureUpdateRefusal(u request.FeatureUpdate, currentLevel cluster.FeatureLevel) string {
	if u.Type < request.FeatureUpgrade || u.Type > request.FeatureUnsafeDowngrade {
		return "The controller does not support the given upgrade type."
	}
	if u.Level < 0 {
		return "A feature version cannot be less than 0."
	}
	if why := unsupportedReason(u, image.SupportedFeatures()); why != "" {
		return fmt.Sprintf("Local controller %d %s", c.cfg.Node, why)
	}
	if u.Name == image.VersionFeature {
		return c.metadataLevelRefusalReason(u.Level, currentLevel)
	}
	if why := c.img.TransactionsUnsupportedReason(); why != "" && u.Name == image.TransactionFeature {
		return why
	}
	if why := c.img.ShareAndStreamsGroupsUnsupportedReason(); why != "" &&
		(u.Name == image.ShareFeature || u.Name == image.StreamsFeature) {
		return why
	}
	for _, b := range c.img.Brokers() {
		if why := unsupportedReason(u, b.Features); why != "" {
			return fmt.Sprintf("Broker %d %s", b.ID, why)
		}
	}
	switch {
	case u.Level < currentLevel && u.Type == request.FeatureUpgrade:
		return "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
	case u.Level > currentLevel && u.Type != request.FeatureUpgrade:
		return "Can't downgrade to a newer version."
	}
	return ""
}

// metadataLevelRefusalReason returns why the metadata level cannot change to want, or "" if it can. image.ClusterLevel
// can be set only by a node's join, because the directories must first be converted to the cluster format.
func (c *Controller) metadataLevelRefusalReason(want, currentLevel cluster.FeatureLevel) string {
	switch level, known := formatLevels[want]; {
	case want < currentLevel:
		return "The metadata level cannot be lowered."
	case known:
		return level.unsupportedReason(c.img)
	case want > currentLevel:
		return "This level is set when a second node joins."
	}
	return ""
}

func unsupportedReason(u request.FeatureUpdate, ranges map[string]request.FeatureRange) string {
	f := ranges[u.Name]
	switch {
	case f.Max == 0:
		return "does not support this feature."
	case u.Level < f.Min || u.Level > f.Max:
		return fmt.Sprintf("only supports versions %d-%d", f.Min, f.Max)
	}
	return ""
}

package backup

import (
	"encoding/base64"
	"slices"
	"strings"
)

// streamsMetadataBytesMin is the size of a version and a partition's time.
const streamsMetadataBytesMin = 1 + 8

// ChangelogSuffix ends the name of each changelog of Kafka Streams.
const ChangelogSuffix = "-changelog"

// IsFromStreams reports whether Kafka Streams committed an offset. Its metadata is Base64, and begins with the version
// 1 or 2 and a time.
//
// Such an offset from before a restore is not applied (recovery V9). The application's changelogs may have returned
// from an earlier moment, so it would skip input that its state lacks. Without an offset it starts at the log start.
func (o Offset) IsFromStreams() bool {
	metadata, err := base64.StdEncoding.DecodeString(o.Metadata)
	return err == nil && len(metadata) >= streamsMetadataBytesMin && (metadata[0] == 1 || metadata[0] == 2)
}

// IsChangelog reports whether a topic is a changelog of a Kafka Streams application that has saved offsets. Such a
// topic is named APPLICATION-STORE-changelog, and the application's id is that of its group.
func IsChangelog(topic string, saved []*Offsets) bool {
	name, hasSuffix := strings.CutSuffix(topic, ChangelogSuffix)
	isOwner := func(g Group) bool {
		return strings.HasPrefix(name, g.ID+"-") && slices.ContainsFunc(g.Offsets, Offset.IsFromStreams)
	}
	return hasSuffix &&
		slices.ContainsFunc(saved, func(o *Offsets) bool { return slices.ContainsFunc(o.Groups, isOwner) })
}

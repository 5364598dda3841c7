package topic

import (
	"strings"

	"strandline/metadata/config"
)

// HasNoEffect reports whether a config does nothing because of the way in which its topic is attached. No attached
// topic expires, compacts or uploads records itself, and a read-only one has no segments either.
func HasNoEffect(key string, mode config.AttachMode) bool {
	if mode == config.NotAttached {
		return false
	}
	switch key {
	case "retention.ms", "retention.bytes", "delete.retention.ms",
		"min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio":
		return mode != config.AttachFollowed // a followed topic shows what the source does with them
	case "local.retention.ms", "local.retention.bytes":
		return true
	}
	return strings.HasPrefix(key, "remote.copy.") || (mode.ReadOnly() && strings.HasPrefix(key, "segment."))
}

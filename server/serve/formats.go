package serve

import (
	"strandline/metadata/command"
	"strandline/tiering/segmentobject"
)

// formatVersions returns the version of each storage format that this binary writes. It also reads all earlier
// versions.
func formatVersions() map[string]any {
	return map[string]any{
		"recordBatch":   2, // Kafka's message format
		"metadata":      command.Level,
		"segmentObject": segmentobject.FormatVersion,
	}
}

package recovery

import (
	"encoding/base64"

	"strandline/tiering/backup"
)

// streamsMetadataBytesMin is the size of a version and a partition's time.
const streamsMetadataBytesMin = 1 + 8

// isFromStreams reports whether Kafka Streams committed an offset. Its metadata is Base64, and begins with the version
// 1 or 2 and a time.
//
// Such an offset from before a restore is not applied (V9). The application's changelogs may have returned from an
// earlier moment, so it would skip input that its state lacks. Without an offset it starts at the log start.
func isFromStreams(o backup.Offset) bool {
	metadata, err := base64.StdEncoding.DecodeString(o.Metadata)
	return err == nil && len(metadata) >= streamsMetadataBytesMin && (metadata[0] == 1 || metadata[0] == 2)
}

package controller

import (
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// isSchemasTopic reports whether t is the schema registry's topic, and not a client's older topic of that name.
func isSchemasTopic(t *image.Topic) bool { return t.Internal && t.Name == cluster.SchemasTopic }

// checkSchemasTopicConfigChanges rejects config changes that could make the schema registry's topic lose records.
func checkSchemasTopicConfigChanges(t *image.Topic, diff []command.ConfigChange) error {
	for _, c := range diff {
		harmless := c.Key == minISRKey || strings.HasSuffix(c.Key, ".replication.throttled.replicas") ||
			(c.Key == image.RemoteStorageEnableKey && c.Value == "true")
		if isSchemasTopic(t) && !harmless {
			return request.Refuse(request.ErrInvalidConfig, "%s cannot be changed for %s, which holds the schema registry.",
				c.Key, t.Name)
		}
	}
	return nil
}

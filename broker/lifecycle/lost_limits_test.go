package lifecycle

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/image"
)

func keysOf(text string) map[string]string {
	keys := map[string]string{}
	for line := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(line, "=")
		keys[key] = value
	}
	return keys
}

func TestWhichLostLinesRefuseAStart(t *testing.T) {
	const (
		year       = "log.retention.hours=8760"
		tombstones = "log.cleaner.delete.retention.ms=604800000"
		compact    = "cleanup.policy=compact"
		bothValues = "log.retention.ms=31536000000 to keep them as before, or log.retention.ms=604800000 to"
	)
	for name, c := range map[string]struct{ before, after, cluster, topic, refusal string }{
		"retention":              {year, "", "", "", "lost " + year + ", so topics such as t would lose records: set " + bothValues},
		"an unchanged file":      {year, year, "", "", ""},
		"a written value":        {year, "log.retention.hours=168", "", "", ""},
		"under another name":     {year, "log.retention.ms=604800000", "", "", ""},
		"a line that was hidden": {"log.retention.ms=31536000000 log.retention.hours=168", "log.retention.hours=168", "", "", bothValues},
		"the hidden line":        {"log.retention.ms=31536000000 " + year, "log.retention.ms=31536000000", "", "", ""},
		"a shorter retention":    {"log.retention.hours=1", "", "", "", ""},
		"moved to the cluster":   {year, "", "log.retention.ms=1000", "", ""},
		"the topic's own":        {year, "", "", "retention.ms=1000", ""},
		"left to the controller": {year, "", "", "deletion.protection=true", ""},
		"only compacted":         {year, "", "", compact, ""},
		"tombstones":             {tombstones, "", "", compact, "lost " + tombstones},
		"no tombstones":          {tombstones, "", "", "", ""},
		"the policy":             {"log." + compact, "", "", "", "or log.cleanup.policy=delete to"},
		"a policy without limit": {"log." + compact, "", "", "retention.ms=-1", ""},
		"the second of two":      {year + " " + tombstones, "", "", compact + ",delete", "lost " + tombstones},
		"not inherited":          {"offsets.retention.minutes=43200", "", "", "", ""},
	} {
		topics := []*image.Topic{{Name: "__internal", Internal: true}, {Name: "t", Configs: keysOf(c.topic)}}
		err := checkLostLimits(slices.Values(topics),
			config.Layers{Static: keysOf(c.before), Cluster: keysOf(c.cluster)},
			config.Layers{Static: keysOf(c.after), Cluster: keysOf(c.cluster)})
		if c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}

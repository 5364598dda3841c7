package status

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/replicas"
	"strandline/broker/storage/cleaner"
	"strandline/integration/kit/images"
	"strandline/metadata/config"
)

func TestWhatIsSaidOfCompaction(t *testing.T) {
	settings := config.Topic{MinCleanableDirtyRatio: 0.5}
	dirty := cleaner.CompactionBacklog{DirtyBytes: 30, CleanBytes: 70, Ratio: 0.3}
	due := cleaner.CompactionBacklog{DirtyBytes: 60, CleanBytes: 40, Ratio: 0.6, Due: cleaner.DueDirty}
	for want, o := range map[string]replicas.CompactionStatus{
		"30% of 100 B in sealed segments is dirty; due above 50% (min.cleanable.dirty.ratio)": {
			Threads: 1, Seen: true, Dirt: dirty,
		},
		"60% of 100 B in sealed segments is dirty; due: min.cleanable.dirty.ratio is exceeded": {
			Threads: 1, Seen: true, Dirt: due,
		},
		"no segment is sealed yet": {Threads: 1, Seen: true},
		"not looked at yet":        {Threads: 1},
		"under way":                {Threads: 1, Seen: true, Dirt: due, Running: true},
		"off: log.cleaner.enable or log.cleaner.threads says so": {Seen: true, Dirt: due},
		"stopped until the topic's configuration changes or the broker starts again: damage": {
			Threads: 1, Failed: errors.New("damage"),
		},
	} {
		require.Equal(t, want, compactionText(&o, settings))
	}
}

func TestTheDefaultMinISRIsTheLowestOfThePartitions(t *testing.T) {
	bubble(t, func(k *kit) {
		three := images.Healthy(1, 2, 3)
		three.MinISR = 2
		k.topic("even", three, three)
		k.topic("mixed", three, images.Healthy(1, 2))
		for name, want := range map[string]report.ConfigSource{
			"even":  {Key: minISRKey, Value: "2", Source: "default"},
			"mixed": {Key: minISRKey, Value: "1", Source: "default of 1 partition; the others have 2"},
		} {
			topic, _ := k.Image().Topic(name)
			require.Contains(k, k.r.retentionConfigs(topic), want)
		}
	})
}

package lifecycle

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// CheckLostLimits refuses a start whose file has lost a line since the broker's last registration, if a topic would
// then keep less. Nobody has asked for the value that takes the line's place. Call it before the broker registers.
func CheckLostLimits(img *image.Image, b *config.Broker) error {
	self := cluster.BrokerID(b.NodeID)
	registered, exists := img.Broker(self)
	if !exists {
		return nil
	}
	lastFile, known := img.StaticRetentionDefaults(registered)
	if !known {
		return nil
	}
	return checkLostLimits(img.Topics(), img.LimitLayers(self, lastFile), img.LimitLayers(self, b.Static))
}

func checkLostLimits(topics iter.Seq[*image.Topic], before, after config.Layers) error {
	var refusals []error
	for _, key := range config.DeletingKeys {
		line := lostLine(key, before.Static, after.Static)
		if line == "" {
			continue
		}
		for t := range topics {
			before.Topic, after.Topic = t.Configs, t.Configs
			// The controller refuses for a protected topic, and also if the lower value is written.
			if t.Internal || t.IsAttached() || t.Protected() || !keepsLess(key, before, after) {
				continue
			}
			was, now := before.Limit(key, cluster.NoBroker), after.Limit(key, cluster.NoBroker)
			refusals = append(refusals, fmt.Errorf(
				"the configuration has lost %s, so topics such as %s would lose records: "+
					"set %s=%s to keep them as before, or %[3]s=%[5]s to accept that",
				line, t.Name, key.BrokerKey, was.Text(), now.Text()))
			break
		}
	}
	return errors.Join(refusals...)
}

// lostLine returns the line for a key that only the earlier file has. It returns "" if there is none, or if the new file
// has a new value under any of the key's names. An unchanged line under another name, such as log.retention.hours in
// Kafka's sample file, had no effect before, so it shows no intent.
func lostLine(key config.DeletingKey, before, after map[string]string) (line string) {
	inherited, isInherited := config.TopicKey(key.TopicKey)
	if !isInherited {
		return ""
	}
	for _, name := range slices.Backward(inherited.Synonyms) {
		was, wasSet := before[name]
		now, isSet := after[name]
		switch {
		case isSet && (!wasSet || now != was):
			return ""
		case wasSet && !isSet:
			line = name + "=" + was
		}
	}
	return line
}

// keepsLess reports whether a topic loses records that it would keep if the file set key to its earlier value.
func keepsLess(key config.DeletingKey, before, after config.Layers) bool {
	mended := after
	mended.Static = map[string]string{}
	maps.Copy(mended.Static, after.Static)
	mended.Static[key.BrokerKey] = before.Limit(key, cluster.NoBroker).Text()
	return len(config.EffectiveRetention(mended).Losses(config.EffectiveRetention(after))) > 0
}

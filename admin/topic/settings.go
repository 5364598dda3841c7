package topic

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/usage"
	"strandline/metadata/config"
)

// Settings are a topic's configs as a broker describes them, sorted by key.
type Settings []kadm.Config

// ReadSettings reads all configs of a topic with their sources.
func ReadSettings(ctx context.Context, c *client.Flags, name string) (s Settings, err error) {
	err = c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		s, err = readSettings(ctx, adm, name)
		return err
	})
	return s, err
}

func readSettings(ctx context.Context, adm *kadm.Client, name string) (Settings, error) {
	described, err := adm.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return nil, err
	}
	return settingsIn(described, name)
}

// readSettingsIfAllowed returns no settings to a user who may not read them.
func readSettingsIfAllowed(ctx context.Context, conn *client.Connection, name string) (Settings, error) {
	described, err := conn.TopicConfigsIfAllowed(ctx, name)
	if err != nil || len(described) == 0 {
		return nil, client.TopicError(name, err)
	}
	settings, err := settingsIn(described, name)
	if client.IsAuthorizationError(err) {
		return nil, nil
	}
	return settings, err
}

func settingsIn(described kadm.ResourceConfigs, name string) (Settings, error) {
	r, err := described.On(name, nil)
	if err == nil {
		err = r.Err
	}
	slices.SortFunc(r.Configs, func(a, b kadm.Config) int { return strings.Compare(a.Key, b.Key) })
	return r.Configs, ErrorWithBrokerMessage(name, err, r.ErrMessage)
}

// Change holds the partition count and config changes requested by `topic alter`.
type Change struct {
	Partitions int32    // the new partition count; -1: unchanged
	Set        []string // KEY=VALUE
	Reset      []string // the config keys to reset to their defaults
	Force      bool     // change even what makes coordinators lose their state
}

// layers sorts the values into config layers by their source.
func (s Settings) layers() config.Layers {
	l := config.Layers{
		Topic:   map[string]string{},
		Broker:  map[string]string{},
		Cluster: map[string]string{},
		Static:  map[string]string{},
	}
	places := map[config.Source]map[string]string{
		config.SourceDynamicBroker: l.Broker,
		config.SourceDynamicAll:    l.Cluster,
		config.SourceStatic:        l.Static,
	}
	for _, c := range s {
		if config.Source(c.Source) == config.SourceTopic {
			l.Topic[c.Key] = c.MaybeValue()
		} else if c.Key == "remote.storage.enable" {
			// The default is known only if the topic does not override this key. Otherwise it is assumed to be false.
			l.TieredByDefault = c.MaybeValue() == "true"
		}
		for _, synonym := range c.Synonyms {
			if place := places[config.Source(synonym.Source)]; place != nil && synonym.Value != nil {
				place[synonym.Key] = *synonym.Value
			}
		}
	}
	return l
}

// InheritedValues returns the value that each config key would have without the topic's override. It omits keys whose
// default depends on the topic.
func (s Settings) InheritedValues() map[string]string {
	l, values := s.layers(), map[string]string{}
	l.Topic = nil
	for _, v := range config.DescribeTopic(l) {
		if v.Name != "remote.storage.enable" && v.Name != "min.insync.replicas" && v.Name != "local.retention.bytes" {
			values[v.Name] = v.Value
		}
	}
	return values
}

// Pending returns a change without the parts that the topic has already.
func (s Settings) Pending(change Change) Change {
	own := s.layers().Topic
	change.Set = slices.DeleteFunc(slices.Clone(change.Set), func(pair string) bool {
		key, value, _ := strings.Cut(pair, "=")
		present, isSet := own[key]
		return isSet && present == value
	})
	change.Reset = slices.DeleteFunc(slices.Clone(change.Reset), func(key string) bool {
		_, isSet := own[key]
		return !isSet
	})
	return change
}

// Losses returns a warning for each way in which change would discard data that the current settings keep. It ignores
// local retention, which removes only local copies of uploaded records.
func (s Settings) Losses(name string, change Change) (losses []string) {
	after, valid := s.layersAfter(change)
	if !valid {
		return nil // the change is refused, so it discards nothing
	}
	losses = config.EffectiveRetention(s.layers()).Losses(config.EffectiveRetention(after))
	if harm := InternalTopicWarning(name); change.Partitions >= 0 && harm != "" {
		losses = append(losses, "With more partitions, "+harm+".")
	}
	return losses
}

// endsCompaction reports whether change alters the topic's own cleanup.policy to anything but compact.
func (s Settings) endsCompaction(change Change) bool {
	const key = "cleanup.policy"
	after, valid := s.layersAfter(change)
	was, wasSet := s.layers().Topic[key]
	now, isSet := after.Topic[key]
	if !valid || (was == now && wasSet == isSet) {
		return false
	}
	return config.EffectiveTopic(config.Layers{Topic: map[string]string{key: now}}).CleanupPolicy != config.CleanupCompact
}

// layersAfter returns the config layers with a change applied. valid is false if a value has a wrong unit.
func (s Settings) layersAfter(change Change) (_ config.Layers, valid bool) {
	l := s.layers()
	for _, pair := range change.Set {
		key, value, _ := strings.Cut(pair, "=")
		value, err := usage.ConfigValue(key, value)
		if err != nil {
			return l, false
		}
		l.Topic[key] = value
	}
	for _, key := range change.Reset {
		delete(l.Topic, key)
	}
	return l, true
}

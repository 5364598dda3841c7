package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/security/audit"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// auditConfigs logs the change of one resource. stored is nil if the effect is unknown, as after a timeout. The event
// then has only what was asked for. beforeLifting is from imageBeforeLifting.
func (h *Handler) auditConfigs(
	c call, change *configChange, code int16, stored *request.StoredConfigs, beforeLifting *image.Image,
) {
	result, mayHaveChanged := auditResult(code)
	if !mayHaveChanged || h.cfg.Audit == nil {
		return
	}
	r := change.resource
	keys := mapSlice(change.Ops, func(op request.ConfigOp) string { return op.Key })
	values := mapSlice(change.Ops, func(op request.ConfigOp) string {
		return auditedSetting(r.kind, kmsg.IncrementalAlterConfigOp(op.Op), op.Key, &op.Value)
	})
	rights := h.rights(c)
	line := audit.Change{
		API:      rights.API,
		ClientID: string(c.ClientID),
		Item:     fmt.Sprintf("%s %q, keys %s", r.kind, r.name, keys),
		Result:   result,
		Values:   strings.Join(values, ", "),
	}
	switch r.kind {
	case kmsg.ConfigResourceTypeTopic:
		line.Topic = r.name
	case groupResource:
		line.Group = r.name
	default:
		line.Broker = r.name
	}
	if stored != nil {
		line.Keys = h.configEffect(r, *stored)
		line.LogOnly = len(line.Keys) == 0
	}
	if switchesProtectionOff(change.AlterConfig) && h.auditLifting(c, line, stored, beforeLifting) {
		line.LogOnly = true
	}
	h.cfg.Audit.Change(rights.Caller, line)
}

// configEffect lists the stored keys that differ. Those that decide what is deleted come first, so that a line always
// has room for them.
func (h *Handler) configEffect(r configResource, stored request.StoredConfigs) []audit.KeyChange {
	if maps.Equal(stored.Before, stored.After) {
		return nil
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(stored.Before)), maps.Keys(stored.After))
	slices.Sort(names)
	before, after := h.inheritedValues(r, stored.Before), h.inheritedValues(r, stored.After)
	maps.Copy(before, stored.Before)
	maps.Copy(after, stored.After)
	shown := func(values map[string]string, name string) string {
		if value, known := values[name]; known {
			return auditedValue(r.kind, name, value)
		}
		return ""
	}
	var deleting, others []audit.KeyChange
	for _, name := range slices.Compact(names) {
		old, had := stored.Before[name]
		now, has := stored.After[name]
		if had && has && old == now {
			continue
		}
		key := audit.KeyChange{Key: name, Old: shown(before, name), New: shown(after, name), Removed: !has}
		if slices.Contains(config.RetentionKeys, strings.TrimPrefix(name, "log.")) {
			deleting = append(deleting, key)
		} else {
			others = append(others, key)
		}
	}
	return append(deleting, others...)
}

// inheritedValues returns the values that apply to a resource on which the keys of own are set. Where the brokers'
// files differ, a key that deletes has the value that keeps most, and any other has that of this broker.
func (h *Handler) inheritedValues(r configResource, own map[string]string) map[string]string {
	img := h.cfg.Cluster.Image()
	layers := h.configLayers(img, nil)
	var described []config.Value
	switch {
	case r.kind == kmsg.ConfigResourceTypeTopic:
		if t, exists := img.Topic(r.name); exists {
			layers = h.configLayers(img, t)
			if img.Clustered() { // the partitions' min ISR already follows the change
				layers.MinISRByDefault = config.DefaultMinISR(len(t.Partitions[0].Replicas))
			}
		}
		layers.Topic = own
		described = h.describeTopicConfigs(img, layers)
	case r.kind == groupResource:
		described = config.DescribeGroup(own, layers)
	case r.name == "":
		layers.Broker, layers.Cluster = nil, own
		described = h.describeBrokerDefaults(layers, limitsOfFiles(img))
	default:
		layers.Broker = own
		described = h.describeBrokerDefaults(layers, img.Limits())
	}
	values := map[string]string{}
	for _, v := range described {
		if !v.Null {
			values[v.Name] = v.Value
		}
	}
	return values
}

// limitsOfFiles is Image.Limits without the values that were set at run time. In the image, a new value for the cluster
// already hides those that it has replaced.
func limitsOfFiles(img *image.Image) config.Limits {
	limits := config.Limits{}
	for _, b := range img.Brokers() {
		if static, known := img.StaticRetentionDefaults(b); known {
			limits.Add(b.ID, config.Layers{Static: static}, config.DeletingKeys...)
		}
	}
	return limits
}

// describeBrokerDefaults is config.DescribeBroker, followed by what topics inherit under the broker's names. That gives
// log.retention.ms a value although only log.retention.hours is set.
func (h *Handler) describeBrokerDefaults(layers config.Layers, others config.Limits) []config.Value {
	raised := config.RaisedLimits{}
	for _, key := range config.DeletingKeys {
		raised[key] = others.Applied(layers.Limit(key, cluster.BrokerID(h.cfg.Broker.NodeID)))
	}
	layers = layers.With(raised.WithoutPolicy())
	values := config.DescribeBroker(layers)
	for _, v := range config.DescribeTopic(layers) {
		if len(v.Key.Synonyms) > 0 {
			v.Name = v.Key.Synonyms[0]
			values = append(values, v)
		}
	}
	// The built-in min ISR is no one number, since it depends on each topic's replicas.
	return slices.DeleteFunc(values, func(v config.Value) bool {
		return v.Name == "min.insync.replicas" && v.Source == config.SourceDefault
	})
}

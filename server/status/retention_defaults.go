package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

// noteShorterRetention adds a finding to each broker whose default retention is shorter than another's.
func noteShorterRetention(defaults map[cluster.BrokerID]config.Layers, nodes []report.Node) {
	for _, key := range config.RetentionLimitKeys {
		text, shorter := retentionDifference(key, defaults)
		for i := range nodes {
			if node := &nodes[i]; slices.Contains(shorter, node.ID) {
				node.Findings = append(node.Findings, finding.Finding{Code: report.CodeRetentionDiffers, Text: text})
				node.Note = joinTexts(node.Findings)
			}
		}
	}
}

// retentionDifference returns the brokers whose default for a topic key is not the longest, and a text about them.
func retentionDifference(
	key string, defaults map[cluster.BrokerID]config.Layers,
) (text string, shorter []cluster.BrokerID) {
	limits := map[cluster.BrokerID]config.RetentionLimit{}
	brokers := map[int64][]cluster.BrokerID{}
	var overridden []cluster.BrokerID
	for _, id := range slices.Sorted(maps.Keys(defaults)) {
		limit := defaults[id].RetentionLimit(key)
		limits[id] = limit
		brokers[limit.Value] = append(brokers[limit.Value], id)
		if limit.Source == config.SourceDynamicBroker {
			overridden = append(overridden, id)
		}
	}
	if len(brokers) < 2 {
		return "", nil
	}
	var parts []string
	var longest config.RetentionLimit
	values := slices.Sorted(maps.Keys(brokers))
	for i, value := range values {
		ids := brokers[value]
		parts = append(parts, fmt.Sprintf("%s on node %s", limits[ids[0]], output.IDList(ids)))
		if i+1 < len(values) {
			shorter = append(shorter, ids...)
		} else {
			longest = limits[ids[0]]
		}
	}
	text = longest.BrokerKey + " is " + strings.Join(parts, " and ") + ". "
	if len(overridden) > 0 {
		return text + fmt.Sprintf("A value that was set with --node applies wherever that broker leads, as on node %s. "+
			"Remove it with `strandline cluster config unset %s --node %d`",
			output.IDList(overridden), longest.BrokerKey, overridden[0]), shorter
	}
	return text + fmt.Sprintf("Tiered topics that inherit it keep the longest while they upload, "+
		"unless a broker before 0.11 leads them. "+
		"Other topics follow their leader's value. Give every broker's file the value that you intend, "+
		"or set one for all, as `strandline cluster config set %s=%s` does for the longest. "+
		"A stopped broker counts until `strandline cluster forget` removes it, "+
		"and the shorter value then deletes records", longest.BrokerKey, longest), shorter
}

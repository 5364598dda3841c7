package cluster

import (
	"fmt"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

// LimitDifference describes one of config.DeletingKeys on which the brokers disagree.
type LimitDifference struct {
	Code    finding.Code
	Values  string             // says which broker has which value
	Advice  string             // the effect, and a remedy that deletes nothing
	Shorter []cluster.BrokerID // the brokers whose value deletes something that another's keeps
}

// LimitDifferences compares the brokers' values. The advice is safe only if limits has those of all brokers.
func LimitDifferences(limits config.Limits) (all []LimitDifference) {
	for _, key := range config.DeletingKeys {
		if !limits.Differ(key) {
			continue
		}
		most, _ := limits.Most(key)
		d := LimitDifference{Code: differenceCode(key), Values: key.BrokerKey + " is " + valuesText(limits[key])}
		var overridden []cluster.BrokerID
		for _, limit := range limits[key] {
			if !limit.KeepsLess(most) {
				continue
			}
			d.Shorter = append(d.Shorter, limit.Broker)
			if limit.Source == config.SourceDynamicBroker {
				overridden = append(overridden, limit.Broker)
			}
		}
		d.Advice = differenceEffect(limits[key], most) + ". " + differenceRemedy(most, overridden)
		all = append(all, d)
	}
	return all
}

func differenceCode(key config.DeletingKey) finding.Code {
	switch key {
	case config.AgeLimit, config.SizeLimit:
		return report.CodeRetentionDiffers
	case config.WindowLimit:
		return report.CodeWindowDiffers
	}
	return report.CodeLimitDiffers
}

// valuesText says which brokers have which value, beginning with the values that keep less.
func valuesText(limits []config.Limit) string {
	var distinct []config.Limit
	brokers := map[string][]cluster.BrokerID{}
	for _, limit := range limits {
		if brokers[limit.Text()] == nil {
			at := slices.IndexFunc(distinct, limit.KeepsLess)
			if at < 0 {
				at = len(distinct)
			}
			distinct = slices.Insert(distinct, at, limit)
		}
		brokers[limit.Text()] = append(brokers[limit.Text()], limit.Broker)
	}
	var parts []string
	for _, limit := range distinct {
		parts = append(parts, fmt.Sprintf("%s on node %s", limit, output.IDList(brokers[limit.Text()])))
	}
	return strings.Join(parts, " and ")
}

func differenceEffect(limits []config.Limit, most config.Limit) string {
	switch {
	case slices.ContainsFunc(limits, func(l config.Limit) bool { return l.SetAtRunTime() && l.KeepsLess(most) }):
		return "A value that was set at run time applies on its broker, although it keeps less"
	case most.Key == config.PolicyLimit:
		return "Topics that inherit it expire or compact records only if every broker's policy would. " +
			"So disks can fill, and a broker without compact accepts records without a key, which compaction removes"
	case most.Key == config.AgeLimit:
		return "The longest applies, but a leader can fall back to its own while a disk is nearly full"
	case most.Key == config.SizeLimit:
		return "Topics that upload inherit the largest, and the others follow their leader's value"
	}
	return "The longest applies"
}

// differenceRemedy ends a difference at the value that keeps most. overridden are the brokers that were given a
// shorter one with --node. Removing that comes last, because their files may keep even less.
func differenceRemedy(most config.Limit, overridden []cluster.BrokerID) string {
	key := most.Key.BrokerKey
	const stopped = ". A stopped broker counts until `strandline cluster forget` removes it, and what only it keeps is then deleted"
	setting := key + "=" + most.Text()
	switch {
	case most.Key == config.PolicyLimit:
		return "A wrong policy deletes records, so first set the right cleanup.policy on each topic that inherits it, and then give all brokers one default" +
			stopped
	case most.Key == config.OffsetsLimit:
		return "To keep all offsets, put " + setting + " into every broker's file that has less, and restart them one at a time" + stopped
	}
	remedy := "To keep everything, run `strandline cluster config set " + setting + "`"
	for _, id := range overridden {
		remedy += fmt.Sprintf(", then `strandline cluster config unset %s --node %d`", key, id)
	}
	if len(overridden) > 0 || most.SetAtRunTime() {
		return remedy
	}
	return remedy + ", or put that value into every broker's file" + stopped
}

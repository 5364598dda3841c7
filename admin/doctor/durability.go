package doctor

import (
	"fmt"
	"slices"
	"strings"

	ops "strandline/admin/cluster"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/config"
)

const (
	defaultReplicasRemedy = "Set default.replication.factor, or the internal topic's key, to at least 3 in every broker's file, and restart them one at a time."
	defaultsRemedy        = "For new topics, set default.replication.factor, or the internal topic's key, to at least 3 in every broker's file, and run " +
		"`strandline cluster config set min.insync.replicas=2`."
)

// checkDurability finds the settings with which one machine loses acknowledged records, or stops the writes of new
// topics. checkRestarts has the topics that exist and cannot spare a broker.
func (e *examination) checkDurability() {
	if e.local {
		return // its headline says that it is a lone broker
	}
	e.addDetailed(e.defaultsWhere(func(t futureTopic) bool { return t.replicas == 1 }), Finding{
		Code:   codeDefaultOneReplica,
		Text:   "New topics get one replica, so they lose acknowledged records with one disk.",
		Remedy: defaultReplicasRemedy + " That needs three brokers.",
	})
	e.addReplicationRisk(func(t futureTopic) bool { return ops.NeedsAllReplicas(t.replicas, 0, t.minISR) }, Finding{
		Code: codeDefaultNeedsAll,
		Text: "New topics need all their replicas, so they refuse writes with acks=all while one broker is down.",
	})
	e.addReplicationRisk(func(t futureTopic) bool { return t.replicas > 1 && t.minISR == 1 }, Finding{
		Code:   codeMinISROne,
		Text:   "With min ISR 1, a leader whose followers lag acknowledges writes alone, and can lose them.",
		Topics: e.topicsWhere(acknowledgesAlone),
	})
	e.joinWithDefault(codeOneReplica, codeDefaultOneReplica)
	e.joinWithDefault(codeNeedsAllReplicas, codeDefaultNeedsAll)
	e.checkUncleanElections()
}

// joinWithDefault makes a default the cause of the same risk in existing topics. A new default does not change those,
// so its finding gets their remedy too.
func (e *examination) joinWithDefault(ofTopics, ofDefault finding.Code) {
	topics, hasTopics := e.found[ofTopics]
	defaults, hasDefault := e.found[ofDefault]
	if hasTopics && hasDefault {
		defaults.addRemedy("The existing topics need their own change. " + topics.Remedy)
		e.found[ofDefault] = defaults
		e.followsFrom(ofTopics, ofDefault)
	}
}

// addReplicationRisk adds f with the defaults that match. Its remedy is three replicas and a min ISR of 2.
func (e *examination) addReplicationRisk(match func(futureTopic) bool, f Finding) {
	var remedies []string
	if len(f.Topics) > 0 {
		remedies = append(remedies, ops.NeedAllReplicasRemedy)
	}
	defaults := e.defaultsWhere(match)
	if len(defaults) > 0 {
		remedies = append(remedies, defaultsRemedy)
		if slices.ContainsFunc(
			e.nodesWithConfig(),
			func(n Node) bool { return n.fileValue(transactionsMinISRKey) != "2" },
		) {
			remedies = append(remedies, "Set "+transactionsMinISRKey+"=2 in the files too.")
		}
	}
	f.Remedy = strings.Join(remedies, " ")
	e.addDetailed(defaults, f)
}

// acknowledgesAlone reports whether a partition with several replicas has min ISR 1.
func acknowledgesAlone(t Topic) bool {
	return slices.ContainsFunc(t.Replicas, func(replicas []cluster.BrokerID) bool {
		return len(replicas) > 1 && t.minISR(len(replicas)) == 1
	})
}

func (e *examination) checkUncleanElections() {
	f := Finding{
		Code:   codeUnclean,
		Text:   "A replica that is out of sync may become the leader, which drops the acknowledged records that it lacks.",
		Topics: e.topicsWhere(func(t Topic) bool { return t.Config.UncleanLeaderElection }),
	}
	defaults := nodesByText{}
	var commands []string
	for _, n := range e.nodesWithConfig() {
		if !config.EffectiveElection(*n.Config).UncleanLeaderElection {
			continue
		}
		if len(defaults) == 0 {
			commands = append(commands, "`strandline cluster config set "+uncleanKey+"=false`")
		}
		defaults.add("topics inherit "+uncleanKey+"=true", n.ID)
		if _, own := n.Config.Broker[uncleanKey]; own {
			commands = append(commands, fmt.Sprintf("`strandline cluster config unset %s --node %d`", uncleanKey, n.ID))
		}
	}
	if len(f.Topics) > 0 {
		commands = append(
			commands,
			"`strandline topic alter TOPIC --config "+uncleanKey+"=false` for each topic that sets the key",
		)
	}
	f.Remedy = "Run " + strings.Join(commands, ", then ") + "."
	e.addDetailed(defaults, f)
}

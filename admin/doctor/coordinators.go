package doctor

import (
	"fmt"
	"strconv"

	"strandline/admin/output"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// checkCoordinatorsCompacted finds the topics of groups and transactions whose records retention may delete, or that
// nothing shrinks.
func (e *examination) checkCoordinatorsCompacted() {
	topics := e.topicsWhere(func(t Topic) bool {
		holdsState := t.Name == cluster.OffsetsTopic || t.Name == cluster.TransactionsTopic
		return holdsState && t.Config.CleanupPolicy != config.CleanupCompact
	})
	name := "TOPIC"
	if len(topics) == 1 {
		name = topics[0]
	}
	e.add(Finding{
		Code:   codeCoordinatorsUncompacted,
		Text:   "The cleanup.policy of these topics is not compact, so groups or transactions can lose their state.",
		Topics: topics,
		Remedy: "Run `strandline topic alter " + name + " --config cleanup.policy=compact`.",
	})
}

// checkCoordinatorsCanStart finds the files that ask for more replicas of a coordinators' topic than the brokers can
// take. Only the built-in factor is lowered to fit. The broker that a client asks first applies its own file.
func (e *examination) checkCoordinatorsCanStart() {
	if e.Status == nil {
		return // stopped brokers are unknown
	}
	brokers := len(e.brokersForNewReplicas())
	found := nodesByText{}
	for _, n := range e.brokersWithConfig() {
		for _, t := range e.futureTopics(n)[1:] {
			if asked, _ := strconv.Atoi(n.Config.Static[t.replicationKey]); asked > brokers {
				found.add(fmt.Sprintf("%s=%d keeps %s from being created", t.replicationKey, asked, t.name), n.ID)
			}
		}
	}
	e.addDetailed(found, Finding{
		Code: codeCoordinatorsNeedBrokers,
		Text: fmt.Sprintf(
			"Groups or transactions cannot work, because their topic needs more than the %s that can take it.",
			output.Pluralize(int64(brokers), "broker"),
		),
		Remedy: "Remove the key from every broker's file and restart them, or add brokers.",
	})
}

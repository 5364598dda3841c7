package status

import (
	"fmt"
	"strconv"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/image"
)

// noteUncreatableOffsetsTopic adds a finding to each broker whose file asks for more replicas of the groups' topic than
// the brokers can take. Only the built-in factor is lowered to fit.
func noteUncreatableOffsetsTopic(img *image.Image, nodes []report.Node) {
	const key = "offsets.topic.replication.factor"
	if _, exists := img.Topic(cluster.OffsetsTopic); exists {
		return
	}
	var available int64
	for _, b := range img.Brokers() {
		if img.AcceptsNewReplicas(b.ID) {
			available++
		}
	}
	for i := range nodes {
		node := &nodes[i]
		b, registered := img.Broker(node.ID)
		if !registered {
			continue
		}
		if asked, _ := strconv.ParseInt(b.Defaults[key], 10, 64); asked > available {
			text := fmt.Sprintf("groups cannot work, because %s=%d needs more than the %s that can take replicas. "+
				"Remove the key and restart, or add brokers", key, asked, output.Pluralize(available, "broker"))
			node.Findings = append(node.Findings,
				finding.Finding{Code: report.CodeCoordinatorsNeedBrokers, Text: text, Fixed: true})
			node.Note = joinTexts(node.Findings)
		}
	}
}

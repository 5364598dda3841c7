package cluster

import (
	"fmt"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
)

// NeedAllReplicasRemedy is the advice for topics whose min ISR equals their number of replicas.
const NeedAllReplicasRemedy = "Lower min.insync.replicas with `strandline topic alter TOPIC --config min.insync.replicas=N`, " +
	"or add a replica with --replication-factor."

// NeedAllReplicasText describes report.Cluster.NeedAllReplicas in a sentence.
func NeedAllReplicasText(s *report.TopicSample) string {
	topics := output.Pluralize(int64(s.Count), "replicated topic")
	text := "Stopping one broker can stop writes with acks=all to " + topics
	if len(s.Topics) == 0 {
		return text + " that you may not describe."
	}
	text += ": " + strings.Join(s.Topics, ", ")
	if more := s.Count - len(s.Topics); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text + "."
}

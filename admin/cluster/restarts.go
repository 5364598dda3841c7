package cluster

import (
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/textfile"
)

// NeedAllReplicasRemedy is the advice for topics whose min ISR equals their number of replicas. A min ISR of 1 would
// end that too, but lets one machine lose acknowledged records.
const NeedAllReplicasRemedy = "Give a topic with two replicas a third: `strandline topic alter TOPIC --replication-factor 3`. " +
	"With three or more, run `strandline topic alter TOPIC --config min.insync.replicas=2`."

// NeedsAllReplicas reports whether a partition with several replicas refuses acks=all while one of them is down.
// adding is how many of the replicas a move is adding. Those are not in sync yet, so they cannot stand in for another.
func NeedsAllReplicas(replicas, adding, minISR int) bool {
	settled := replicas - adding
	return settled > 1 && minISR >= settled
}

// NeedAllReplicasText describes report.Cluster.NeedAllReplicas in a sentence.
func NeedAllReplicasText(s *report.TopicSample) string {
	topics := output.Pluralize(int64(s.Count), "replicated topic")
	text := "Stopping one broker can stop writes with acks=all to " + topics
	if len(s.Topics) == 0 {
		return text + " that you may not describe."
	}
	text += ": " + strings.Join(s.Topics, ", ")
	if more := s.Count - len(s.Topics); more > 0 {
		text += " " + textfile.AndMore(more)
	}
	return text + "."
}

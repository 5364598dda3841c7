package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
)

func VoterReachabilityText(s *report.Cluster) string {
	voters, answering := 0, 0
	for _, n := range s.Nodes {
		if n.Voter {
			voters++
		}
		if n.Voter && n.Answers && !n.VoteLost {
			answering++
		}
	}
	return fmt.Sprintf("%d of %s reachable, %d needed", answering, output.Pluralize(int64(voters), "voter"), voters/2+1)
}

func MoveProgressText(m *report.MoveProgress) string {
	var parts []string
	if m.Rebalancing {
		parts = append(parts, "rebalancing")
	}
	if len(m.Draining) > 0 {
		parts = append(parts, "draining node "+output.IDList(m.Draining))
	}
	rate := "at up to " + output.SizeText(m.Rate) + "/s"
	if m.Rate == 0 {
		rate = "unthrottled"
	}
	text := strings.Join(append(parts, output.Pluralize(int64(m.Left), "partition")+" left", rate), ", ")
	if len(m.Overfilled) > 0 {
		text += "; " + OverfillText(m.Overfilled)
	}
	if m.Waiting != "" {
		text += "; waiting: " + output.SafeText(m.Waiting)
	}
	return text
}

// OverfillText describes report.MoveProgress.Overfilled.
func OverfillText(brokers []cluster.BrokerID) string {
	return "the moves fill a disk of broker " + output.IDList(brokers) + " above 80 %"
}

// BalanceTexts describes the latest rebalance by load, and why the automatic one does or does not act.
func BalanceTexts(s *report.Cluster) (texts []string) {
	if run := s.LoadRun; run != nil {
		ended := time.UnixMilli(run.EndedMs).UTC().Format(time.RFC3339)
		text := "a rebalance by load began because " + run.Cause
		switch {
		case run.Running:
			text += ", and is running"
		case run.Stop != "":
			text += ", and ended early at " + ended + ": " + run.Stop
		default:
			text += ", and was complete at " + ended
		}
		texts = append(texts, output.SafeText(text))
	}
	if s.AutoBalance != nil {
		texts = append(texts, "automatic by load: "+output.SafeText(s.AutoBalance.Reason))
	}
	return texts
}

func MissingVotersText(s *report.Cluster) string {
	return fmt.Sprintf(
		"voters that have not joined the quorum: %s; start them and read their logs, or correct controller.quorum.voters on node %d",
		output.IDList(s.MissingVoters),
		s.ReportedBy,
	)
}

// WhyNoQuorum says why the reporting node has no quorum, as the end of a sentence.
func WhyNoQuorum(s *report.Cluster) string {
	for _, n := range s.Nodes {
		if n.Voter && n.State == report.Hung {
			return fmt.Sprintf("reaches no controller (%s), and a disk of voter %d hangs; check the volumes",
				VoterReachabilityText(s), n.ID)
		}
	}
	if !slices.ContainsFunc(s.Nodes, func(n report.Node) bool { return n.Voter && (!n.Answers || n.VoteLost) }) {
		return fmt.Sprintf(
			"reaches no controller (%s); if this lasts, check the voters' logs, CPU, disks and controller listeners",
			VoterReachabilityText(s))
	}
	return fmt.Sprintf("reaches no controller (%s); start the missing voters or mend the network; %s",
		VoterReachabilityText(s), cluster.LastResortWithoutQuorum)
}
